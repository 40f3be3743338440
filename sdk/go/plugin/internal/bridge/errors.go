package bridge

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/platform-engineering-labs/formae/pkg/plugin/internal/wire"
	"github.com/platform-engineering-labs/formae/pkg/plugin/resource"
)

// fold makes the spellings "NotFound" and "NOT_FOUND" equal.
func fold[Name ~string](name Name) string {
	return strings.ToLower(strings.ReplaceAll(string(name), "_", ""))
}

// errorCode translates a plugin's code. creating says that it belongs to a create,
// which the host repeats only after a code that rules out any effect.
func errorCode(code resource.OperationErrorCode, creating bool) wire.OperationErrorCode {
	switch fold(code) {
	case "notfound":
		return wire.NotFound
	case "alreadyexists":
		return wire.AlreadyExists
	case "invalidrequest", "notupdatable", "servicelimitexceeded":
		return wire.InvalidRequest
	case "accessdenied", "invalidcredentials", "unauthorizedtaggingoperation":
		return wire.AccessDenied
	case "throttling":
		return wire.Throttling
	case "resourceconflict", "notstabilized":
		return wire.NotStabilized
	case "serviceunavailable":
		return wire.ServiceUnavailable
	case "serviceinternalerror", "servicetimeout", "networkfailure":
		if !creating {
			return wire.ServiceUnavailable
		}
	}
	return wire.InternalFailure
}

// goErrorCode translates a Go error. Many plugins return one for a plain refusal,
// so it is a final failure unless the call was cut short.
func goErrorCode(err error, creating bool) wire.OperationErrorCode {
	switch {
	case errors.Is(err, errPanic), errors.Is(err, errNoResult):
		return wire.InternalFailure
	case wasInterrupted(err):
		return errorCode(resource.OperationErrorCodeNetworkFailure, creating)
	}
	return wire.InvalidRequest
}

// queryErrorCode translates a Go error from a call that has no effect.
func queryErrorCode(err error) wire.OperationErrorCode {
	if mentions(err, "Throttling", "Rate exceeded", "TooManyRequestsException", "RequestLimitExceeded") {
		return wire.Throttling
	}
	return goErrorCode(err, false)
}

// wasInterrupted reports whether err is a time-out or a network failure, after
// which the provider may or may not have acted.
func wasInterrupted(err error) bool {
	var network *net.OpError
	var timeout interface{ Timeout() bool }
	if errors.As(err, &network) || errors.As(err, &timeout) && timeout.Timeout() {
		return true
	}
	causes := []error{context.DeadlineExceeded, context.Canceled, io.EOF, io.ErrUnexpectedEOF, net.ErrClosed}
	if slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) }) {
		return true
	}
	// An error formatted with %v has lost its cause and kept only the text.
	return strings.HasSuffix(err.Error(), ": EOF") || mentions(err,
		"deadline exceeded", "context canceled", "i/o timeout", "Client.Timeout", "handshake timeout", "timed out",
		"connection reset", "connection refused", "connection lost", "broken pipe", "closed network connection",
		"unexpected EOF", "GOAWAY", "no such host", "no route to host", "network is unreachable")
}

func mentions(err error, phrases ...string) bool {
	text := err.Error()
	return slices.ContainsFunc(phrases, func(phrase string) bool { return strings.Contains(text, phrase) })
}
