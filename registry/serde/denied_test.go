package serde

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"kaas/internal/testkit/testutil"
	"kaas/registry/framing"
)

func TestDeniedSchemaDoesNotStopTheOthers(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/schemas/ids/2" {
			fmt.Fprint(w, `{"schema":"\"int\""}`)
			return
		}
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprint(w, `{"error_code":40301,"message":"Denied."}`)
	}))
	defer server.Close()
	registry, _, err := Open(map[string]string{"schema.registry.url": server.URL})
	testutil.Must(t, err)
	if _, err := registry.Decode(t.Context(), Part{Role: framing.Value, Data: []byte{0, 0, 0, 0, 1, 14}}); !errors.Is(err, errDenied) {
		t.Errorf("the denied schema: %v", err)
	}
	if decoded, err := registry.Decode(t.Context(), Part{Role: framing.Value, Data: []byte{0, 0, 0, 0, 2, 14}}); err != nil || string(decoded.JSON) != "7" {
		t.Errorf("the other schema: %s, %v", decoded.JSON, err)
	}
}

func TestFailingRegistryIsNotTakenForAWrongURL(t *testing.T) {
	t.Parallel()
	err := explain(&sr.ResponseError{StatusCode: http.StatusInternalServerError, ErrorCode: 50001})
	if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "50001; kaas schemas list") {
		t.Errorf("got %v", err)
	}
}
