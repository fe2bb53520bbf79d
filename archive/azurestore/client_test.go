package azurestore

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kaas/archive/httpstore"
	"kaas/internal/objstore"
	"kaas/internal/testkit/testutil"
)

const (
	secret       = "hunter2"
	emptyListing = "<EnumerationResults><Blobs/><NextMarker/></EnumerationResults>"
)

// serve returns a store with a SAS whose endpoint is the handler. Package stores tests with Azurite.
func serve(t *testing.T, handler http.HandlerFunc, variables ...string) *store {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return openAt(t, server, variables...)
}

// openAt returns a store that can reach only the server. Other hosts do not exist, without a lookup.
func openAt(t *testing.T, server *httptest.Server, variables ...string) *store {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AZURE_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv(accountVariable, "shop")
	t.Setenv(endpointVariable, server.URL)
	t.Setenv(sasVariable, "?sv=1&sig="+secret)
	for _, pair := range variables {
		name, value, _ := strings.Cut(pair, "=")
		t.Setenv(name, value)
	}
	u := objstore.URL{Service: objstore.Azure, Bucket: "kaas", Prefix: "p/"}
	s := Open(u, httpstore.DefaultLimits()).(*store)
	dial := s.transport.DialContext
	s.transport.Proxy = nil
	s.transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != server.Listener.Addr().String() {
			host, _, _ := strings.Cut(address, ":")
			return nil, &net.OpError{Op: "dial", Err: &net.DNSError{Name: host, IsNotFound: true}}
		}
		return dial(ctx, network, address)
	}
	return s
}

func refuse(status int, code string) http.HandlerFunc { return refuseWith(status, code, "") }

// refuseWith answers in Azure's form, and repeats the request's SAS as a careless proxy might.
func refuseWith(status int, code, detail string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Ms-Error-Code", code)
		w.WriteHeader(status)
		fmt.Fprintf(w, "\ufeff<Error><Code>%s</Code><Message>no to sig=%s\nRequestId:%d</Message>"+
			"<AuthenticationErrorDetail>%s</AuthenticationErrorDetail></Error>",
			code, r.URL.Query().Get("sig"), time.Now().UnixNano(), detail)
	}
}

func TestThrottledRequestIsRepeatedWithGrowingPauses(t *testing.T) {
	var requests atomic.Int32
	s := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch requests.Add(1) {
		case 1, 2:
			refuse(503, "ServerBusy")(w, r)
		case 3:
			refuse(500, "OperationTimedOut")(w, r)
		default:
			fmt.Fprint(w, emptyListing)
		}
	})
	began := time.Now()
	_, err := s.List(t.Context(), "claims/", "")
	testutil.Must(t, err)
	if took := time.Since(began); requests.Load() != 4 || took < (50+100+200)*time.Millisecond {
		t.Errorf("%d requests in %v", requests.Load(), took)
	}
}

func TestDefaultEndpoint(t *testing.T) {
	got, err := settings{account: "shop"}.serviceURL() // nothing is sent
	if got != "https://shop.blob.core.windows.net" || err != nil {
		t.Errorf("got %s, %v", got, err)
	}
}
