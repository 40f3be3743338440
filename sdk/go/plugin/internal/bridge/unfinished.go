package bridge

import (
	"strings"
	"sync"

	"github.com/platform-engineering-labs/formae/pkg/plugin/resource"
)

// A pending operation is one that the host polls.
type pending struct {
	operation resource.Operation
	// requestID is the plugin's own, and may be empty.
	requestID string
}

// String returns the request id that the host sees. It is never empty, and it names
// the operation, so that a poll is understood even after the process has restarted.
func (p pending) String() string {
	return string(p.operation) + ":" + p.requestID
}

// parsePending is the inverse of String. An id of another form is taken for that of
// a create, whose failures are treated with the most caution.
func parsePending(id string) pending {
	name, requestID, found := strings.Cut(id, ":")
	switch operation := resource.Operation(name); operation {
	case resource.OperationCreate, resource.OperationUpdate, resource.OperationDelete:
		if found {
			return pending{operation, requestID}
		}
	}
	return pending{resource.OperationCreate, id}
}

// unfinished holds the operations that were last seen in progress.
type unfinished struct {
	mutex sync.Mutex
	// failedPolls counts, for each, the polls in a row that returned a temporary failure.
	failedPolls map[operationKey]int
}

type operationKey struct {
	pending
	resourceType, label string
}

func keyOf(operation pending, about subject) operationKey {
	return operationKey{operation, about.resourceType, about.label}
}

// record notes that an operation is still in progress, and returns how many polls
// in a row have failed.
func (u *unfinished) record(key operationKey, failed bool) int {
	u.mutex.Lock()
	defer u.mutex.Unlock()
	if u.failedPolls == nil {
		u.failedPolls = map[operationKey]int{}
	}
	if failed {
		u.failedPolls[key]++
	} else {
		u.failedPolls[key] = 0
	}
	return u.failedPolls[key]
}

func (u *unfinished) forget(key operationKey) {
	u.mutex.Lock()
	defer u.mutex.Unlock()
	delete(u.failedPolls, key)
}

func (u *unfinished) isEmpty() bool {
	u.mutex.Lock()
	defer u.mutex.Unlock()
	return len(u.failedPolls) == 0
}
