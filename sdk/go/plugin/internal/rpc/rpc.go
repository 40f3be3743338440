// Package rpc serves unary gRPC calls with net/http. Unlike grpc-go with its
// defaults, net/http does not drop a connection for the host's keep-alive pings.
package rpc

import (
	"context"
	"crypto/subtle"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/platform-engineering-labs/formae/pkg/plugin/internal/wire"
)

// LargestMessage is the protocol's limit on a message, in bytes.
const LargestMessage = 16 << 20

// A message is framed by a compression flag and its length.
const prefixSize = 5

// The gRPC status codes that the SDK sends.
const (
	OK                 = 0
	InvalidArgument    = 3
	FailedPrecondition = 9
	OutOfRange         = 11
	Unimplemented      = 12
	Unauthenticated    = 16
)

// Status is a gRPC status other than OK.
type Status struct {
	Code    int
	Message string
}

// Method answers one encoded request.
type Method func(ctx context.Context, request []byte) ([]byte, *Status)

// Unary turns a function on messages into a Method.
func Unary[Request, Response any](call func(context.Context, *Request) *Response) Method {
	return Fallible(func(ctx context.Context, request *Request) (*Response, *Status) {
		return call(ctx, request), nil
	})
}

// Fallible is Unary for a function that may answer with a Status.
func Fallible[Request, Response any](call func(context.Context, *Request) (*Response, *Status)) Method {
	return func(ctx context.Context, data []byte) ([]byte, *Status) {
		request := new(Request)
		if err := wire.Unmarshal(data, request); err != nil {
			return nil, &Status{InvalidArgument, "cannot decode the request: " + err.Error()}
		}
		response, status := call(ctx, request)
		if status != nil {
			return nil, status
		}
		return wire.Marshal(response), nil
	}
}

// Service holds the methods of the plugin service by name. Any other method is
// answered with UNIMPLEMENTED.
type Service map[string]Method

// Server returns a server of the service that speaks HTTP/2 without TLS. It
// refuses calls without the host's key.
func (s Service) Server(key string) *http.Server {
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Server{Handler: requireKey(key, s), Protocols: protocols, HTTP2: &http.HTTP2Config{MaxConcurrentStreams: 4096}}
}

func requireKey(key string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if subtle.ConstantTimeCompare([]byte(r.Header.Get("Formwork-Key")), []byte(key)) != 1 {
			respond(w, nil, &Status{Unauthenticated, "only the `formwork` that started this plugin may call it"})
			return
		}
		w.Header().Set("Formwork-Checks-Key", "1")
		next.ServeHTTP(w, r)
	})
}

func (s Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	response, status := s.call(r)
	respond(w, response, status)
}

func respond(w http.ResponseWriter, response []byte, status *Status) {
	w.Header().Set("Content-Type", "application/grpc")
	if status != nil {
		w.Header().Set("Grpc-Status", strconv.Itoa(status.Code))
		w.Header().Set("Grpc-Message", url.PathEscape(status.Message))
		return
	}
	w.Header().Set("Trailer", "Grpc-Status")
	// A write fails only if the host no longer waits for the response.
	_, _ = w.Write(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(response))))
	_, _ = w.Write(response)
	w.Header().Set("Grpc-Status", strconv.Itoa(OK))
}

func (s Service) call(r *http.Request) ([]byte, *Status) {
	// Read first: answering a request that is still being sent resets its stream.
	request, status := readMessage(r.Body)
	method, known := s[strings.TrimPrefix(r.URL.Path, "/"+wire.Service+"/")]
	if !known {
		return nil, &Status{Unimplemented, "the Go SDK does not implement " + r.URL.Path}
	}
	if status != nil {
		return nil, status
	}
	ctx := r.Context()
	if timeout, ok := parseTimeout(r.Header.Get("Grpc-Timeout")); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	response, status := method(ctx, request)
	if len(response) > LargestMessage {
		return nil, tooLarge("response")
	}
	return response, status
}

func readMessage(body io.Reader) ([]byte, *Status) {
	frame, err := io.ReadAll(io.LimitReader(body, prefixSize+LargestMessage+1))
	switch {
	case err != nil:
		return nil, &Status{InvalidArgument, "cannot read the request: " + err.Error()}
	case len(frame) > prefixSize+LargestMessage:
		return nil, tooLarge("request")
	case len(frame) < prefixSize || binary.BigEndian.Uint32(frame[1:]) != uint32(len(frame)-prefixSize):
		return nil, &Status{InvalidArgument, "the request is not exactly one message"}
	case frame[0] != 0:
		return nil, &Status{Unimplemented, "compressed messages are not supported"}
	}
	return frame[prefixSize:], nil
}

func tooLarge(what string) *Status {
	return &Status{OutOfRange, fmt.Sprintf("the %s is larger than %d bytes", what, LargestMessage)}
}

var timeoutUnits = map[byte]time.Duration{
	'H': time.Hour, 'M': time.Minute, 'S': time.Second,
	'm': time.Millisecond, 'u': time.Microsecond, 'n': time.Nanosecond,
}

// parseTimeout reads a grpc-timeout header: a number and a unit, such as "60S".
func parseTimeout(header string) (time.Duration, bool) {
	if header == "" {
		return 0, false
	}
	unit, known := timeoutUnits[header[len(header)-1]]
	count, err := strconv.ParseUint(header[:len(header)-1], 10, 63)
	if !known || err != nil || count > uint64(math.MaxInt64/unit) {
		return 0, false
	}
	return time.Duration(count) * unit, true
}
