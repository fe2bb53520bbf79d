package operator

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"

	"kaas/internal/clock"
	"kaas/internal/testkit/testutil"
	"kaas/kube/client"
	"kaas/meta/config"
	"kaas/obs"
)

// reviewedBy returns a checker whose access reviews and Lease are answered by review, and that cannot use discovery.
func reviewedBy(t *testing.T, review func(*http.Request) (code int, allowed bool)) *checker {
	transport := roundTripper(func(r *http.Request) (*http.Response, error) {
		code, allowed, body := http.StatusForbidden, false, "{}"
		if r.Method == http.MethodPost || r.URL.Path == "/apis/coordination.k8s.io/v1/namespaces/own/leases/kaas-operator" {
			code, allowed = review(r)
		}
		if allowed {
			body = `{"status": {"allowed": true}}`
		}
		if err := r.Context().Err(); err != nil {
			return nil, err
		}
		return &http.Response{StatusCode: code, Body: io.NopCloser(strings.NewReader(body))}, nil
	})
	cfg, _, err := config.LoadBroker(nil, nil, nil)
	testutil.Must(t, err)
	client := &client.Client{Config: &rest.Config{Host: "http://127.0.0.1", QPS: -1}, HTTP: &http.Client{Transport: transport}, Namespace: "own"}
	c, err := newChecker(client, cfg, &obs.Health{}, obs.Discard())
	testutil.Must(t, err)
	return c
}

func TestCheckPassesOnASlowAPIServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := reviewedBy(t, func(r *http.Request) (int, bool) {
			clock.Sleep(r.Context(), 2*time.Second)
			return http.StatusOK, true
		})
		if found := c.check(t.Context()); found != (findings{}) {
			t.Errorf("%+v", found)
		}
	})
}

func TestCheckPassesWhileSomeRequestsFail(t *testing.T) {
	var requests atomic.Int32
	var revoked atomic.Bool
	c := reviewedBy(t, func(*http.Request) (int, bool) {
		if !revoked.Load() && requests.Add(1)%5 == 0 {
			return http.StatusBadGateway, false
		}
		return http.StatusOK, !revoked.Load()
	})
	for checks := 1; c.check(t.Context()) != (findings{}); checks++ {
		if checks == 10 {
			t.Fatal("no check passes")
		}
	}
	revoked.Store(true)
	if found := c.check(t.Context()); !strings.Contains(found.required, "RBAC rights are missing") {
		t.Errorf("without rights: %+v", found)
	}
}

func TestStartingAPIServerIsNotOneWithoutAccessReviews(t *testing.T) {
	lease := http.StatusForbidden
	c := reviewedBy(t, func(r *http.Request) (int, bool) {
		if r.Method == http.MethodGet {
			return lease, false
		}
		return http.StatusForbidden, false
	})
	for i, step := range []struct {
		lease  int
		passes bool
	}{{http.StatusForbidden, false}, {http.StatusForbidden, false}, {http.StatusNotFound, false}, {http.StatusNotFound, true}, {http.StatusOK, true}, {http.StatusForbidden, false}} {
		lease = step.lease
		if found := c.check(t.Context()); (found.required == "") != step.passes {
			t.Errorf("check %d, with %d for the Lease: %+v", i, lease, found)
		}
	}
}
