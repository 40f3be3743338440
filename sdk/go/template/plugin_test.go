package main

import (
	"encoding/json"
	"testing"

	"github.com/platform-engineering-labs/formae/pkg/plugin/resource"
)

// `formwork plugin test .` takes the type through its whole life.
func TestCreateDoesNotOverwriteANote(t *testing.T) {
	target, _ := json.Marshal(map[string]string{"Directory": t.TempDir()})
	create := func(properties string) *resource.ProgressResult {
		request := &resource.CreateRequest{TargetConfig: target, Properties: []byte(properties)}
		result, err := Plugin{}.Create(t.Context(), request)
		if err != nil {
			t.Fatal(err)
		}
		return result.ProgressResult
	}
	const first = `{"name":"a","text":"first"}`
	if result := create(first); !result.FinishedSuccessfully() {
		t.Fatalf("the first create returned %+v", result)
	}
	if result := create(`{"name":"a","text":"second"}`); result.ErrorCode != resource.OperationErrorCodeAlreadyExists {
		t.Errorf("the second create returned %+v", result)
	}
	found, err := Plugin{}.Read(t.Context(), &resource.ReadRequest{TargetConfig: target, NativeID: "a"})
	if err != nil || found.Properties != first {
		t.Errorf("the read returned %+v, %v", found, err)
	}
}
