package testutil

import (
	"bytes"
	"testing"
	"time"
)

// AskHandler gives a copy of the request to a peer.Handler, and waits for its one response.
func AskHandler(t testing.TB, handle func([]byte, func([]byte, error)), request []byte) ([]byte, error) {
	t.Helper()
	var response []byte
	var err error
	done := make(chan struct{})
	handle(bytes.Clone(request), func(body []byte, failure error) {
		response, err = body, failure
		close(done) // panics at a second response
	})
	select {
	case <-done:
	case <-time.After(time.Minute):
		t.Fatalf("no response to %x", request)
	}
	return response, err
}
