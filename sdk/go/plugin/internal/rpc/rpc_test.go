package rpc

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/platform-engineering-labs/formae/pkg/plugin/internal/wire"
)

// serve starts a service on a Unix socket and returns a function that calls it.
func serve(t *testing.T, service Service) func(method string, message []byte) (response []byte, code int) {
	socket := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := service.Server("key")
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	transport := &http.Transport{
		Protocols:   server.Protocols,
		DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) },
	}
	return func(method string, message []byte) ([]byte, int) {
		frame := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
		request, _ := http.NewRequest("POST", "http://plugin.invalid/"+wire.Service+"/"+method, bytes.NewReader(frame))
		request.Header.Set("Grpc-Timeout", "1H")
		request.Header.Set("formwork-key", "key")
		response, err := transport.RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		code, err := strconv.Atoi(response.Header.Get("Grpc-Status") + response.Trailer.Get("Grpc-Status"))
		if err != nil {
			t.Fatal(err)
		}
		return body[min(prefixSize, len(body)):], code
	}
}

func TestCalls(t *testing.T) {
	call := serve(t, Service{
		"Echo": func(ctx context.Context, request []byte) ([]byte, *Status) {
			if deadline, _ := ctx.Deadline(); time.Until(deadline).Round(time.Hour) != time.Hour {
				t.Errorf("the deadline is %v", deadline)
			}
			return request, nil
		},
		"Huge": func(context.Context, []byte) ([]byte, *Status) { return make([]byte, LargestMessage+1), nil },
		"List": Unary(func(context.Context, *wire.ListRequest) *wire.ListResponse { return &wire.ListResponse{} }),
	})
	for _, test := range []struct {
		method     string
		message    []byte
		size, code int
	}{
		{"Echo", make([]byte, LargestMessage), LargestMessage, OK},
		{"Echo", make([]byte, LargestMessage+1), 0, OutOfRange},
		{"Huge", nil, 0, OutOfRange},
		{"List", []byte{0x80}, 0, InvalidArgument},
		{"AddedLater", []byte{8, 1}, 0, Unimplemented},
	} {
		if response, code := call(test.method, test.message); len(response) != test.size || code != test.code {
			t.Errorf("%s of %d bytes: %d bytes, status %d", test.method, len(test.message), len(response), code)
		}
	}
}

func TestTimeouts(t *testing.T) {
	for header, expected := range map[string]time.Duration{
		"60S": time.Minute, "59999123u": 59999123 * time.Microsecond, "": 0, "S": 0, "1x": 0, "-1S": 0, "99999999H": 0,
	} {
		if got, ok := parseTimeout(header); got != expected || ok != (expected > 0) {
			t.Errorf("%q: got %v, %v", header, got, ok)
		}
	}
}

func TestACallNeedsTheKey(t *testing.T) {
	for _, test := range []struct{ key, sent, status, checks string }{
		{"right", "right", "0", "1"}, {"right", "wrong", "16", ""}, {"right", "", "16", ""},
	} {
		called := false
		service := Service{"Announce": func(context.Context, []byte) ([]byte, *Status) {
			called = true
			return nil, nil
		}}
		request := httptest.NewRequest("POST", "/"+wire.Service+"/Announce", bytes.NewReader(make([]byte, prefixSize)))
		request.Header.Set("formwork-key", test.sent)
		response := httptest.NewRecorder()
		service.Server(test.key).Handler.ServeHTTP(response, request)
		status, checks := response.Header().Get("Grpc-Status"), response.Header().Get("formwork-checks-key")
		if status != test.status || checks != test.checks || called != (status == "0") {
			t.Errorf("%+v: status %q, checks %q, called %v", test, status, checks, called)
		}
	}
}
