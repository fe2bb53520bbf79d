package lease

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"kaas/cluster/assignment"
	"kaas/internal/testkit/testutil"
	"kaas/kube/client"
	"kaas/meta/config"
	"kaas/obs"
)

// fakeServer keeps the last Lease that was applied.
type fakeServer struct {
	mu          sync.Mutex
	down, hangs bool
	lease       unstructured.Unstructured
}

func (s *fakeServer) with(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

func (s *fakeServer) RoundTrip(r *http.Request) (*http.Response, error) {
	var down, hangs bool
	s.with(func() { down, hangs = s.down, s.hangs })
	if down {
		return nil, errors.New("the server is down")
	}
	if hangs || r.URL.Query().Has("watch") {
		<-r.Context().Done()
		return nil, context.Cause(r.Context())
	}
	var body []byte
	var err error
	if r.Method == http.MethodGet {
		list := unstructured.UnstructuredList{Object: map[string]any{"apiVersion": "coordination.k8s.io/v1", "kind": "LeaseList"}}
		s.with(func() {
			if s.lease.Object != nil {
				list.Items = append(list.Items, s.lease)
			}
			body, err = list.MarshalJSON()
		})
	} else {
		body, err = io.ReadAll(r.Body)
		s.with(func() { err = errors.Join(err, s.lease.UnmarshalJSON(body)) })
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(string(body)))}, err
}

func (s *fakeServer) record(t *testing.T) (r Record) {
	t.Helper()
	synctest.Wait()
	var err error
	s.with(func() { r, err = Parse(&s.lease) })
	testutil.Must(t, err)
	return r
}

type testBroker struct {
	assignment.LeaseOptions
	Client *client.Client
}

func (b testBroker) start() *Lease { return Start(b.Client, b.LeaseOptions) }

func options(t *testing.T, server *fakeServer) testBroker {
	cfg, _, err := config.LoadBroker(nil, nil, []string{
		"node.id=7", "listeners=IN://:0,OUT://:0", "advertised.listeners=OUT://kafka.example:31000",
		"listener.security.protocol.map=IN:PLAINTEXT,OUT:PLAINTEXT", "inter.broker.listener.name=OUT",
	})
	testutil.Must(t, err)
	client := &client.Client{
		Config: &rest.Config{Host: "http://127.0.0.1", QPS: -1}, HTTP: &http.Client{Transport: server},
		Namespace: "n",
	}
	client.Dynamic, err = dynamic.NewForConfigAndClient(client.Config, client.HTTP)
	testutil.Must(t, err)
	return testBroker{Client: client, LeaseOptions: assignment.LeaseOptions{
		Config: cfg, ClusterID: "id", Version: "v", Logger: obs.Discard(),
		Addr: func(string) net.Addr { return &net.TCPAddr{IP: net.IPv6zero, Port: 4000} },
	}}
}

func TestAddresses(t *testing.T) {
	t.Parallel()
	got := fmt.Sprint(describe(options(t, nil).LeaseOptions, "pod", true).Listeners)
	if want := "[{IN PLAINTEXT pod:4000} {OUT PLAINTEXT kafka.example:31000}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestRenewalsOutliveAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{down: true}
		lease := options(t, server).start()
		time.Sleep(time.Minute + time.Second)
		server.with(func() { server.down = false })
		for range 2 {
			time.Sleep(lease.heartbeat)
			if r := server.record(t); r.Broker.ID != 7 || r.Duration != 3*time.Second || time.Since(r.Renewed) > lease.heartbeat {
				t.Errorf("at %v: %+v", time.Now(), r)
			}
		}
		lease.Stop()
		if r := server.record(t); r.Duration != 0 {
			t.Errorf("not released: %+v", r)
		}
	})
}

func TestStopDoesNotWaitForAStalledServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		lease := options(t, &fakeServer{hangs: true}).start()
		synctest.Wait()
		began := time.Now()
		lease.Stop()
		if took := time.Since(began); took > brokerLeaseReleaseTimeout {
			t.Errorf("Stop took %v", took)
		}
	})
}

func TestNoRenewalWhileTheFenceIsNotRead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server, lastRead := &fakeServer{}, time.Now()
		o := options(t, server)
		o.FenceRead = func() time.Time { return lastRead }
		lease := o.start()
		defer lease.Stop()
		time.Sleep(time.Minute)
		if r := server.record(t); r.Renewed.Sub(lastRead) != brokerFenceAge || !r.Broker.Starting {
			t.Errorf("%+v", r)
		}
	})
}
