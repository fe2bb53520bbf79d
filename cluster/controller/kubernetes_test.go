//go:build kubernetes

package controller

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"kaas/cluster/assignment"
	"kaas/cluster/lease"
	"kaas/internal/clock"
	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/testutil"
	"kaas/kube/client"
	"kaas/meta/config"
)

var shared kubeenv.Shared

func TestMain(m *testing.M) {
	defer shared.Stop()
	m.Run()
}

// node is the membership of one broker, with a real API server.
type node struct {
	id         assignment.IncarnationID
	client     *client.Client
	controller *Controller
	next       http.RoundTripper
	cut        atomic.Bool
}

func (n *node) RoundTrip(r *http.Request) (*http.Response, error) {
	if n.cut.Load() {
		return nil, errors.New("cut from the API server")
	}
	return n.next.RoundTrip(r)
}

func (s *simulation) startNodes(count int, overrides ...string) (nodes []*node) {
	env, err := shared.Get()
	testutil.Must(s, err)
	namespace, err := env.Namespace(s.Context())
	testutil.Must(s, err)
	account, err := env.Admin(namespace)
	testutil.Must(s, err)
	for i := range int32(count) {
		n := &node{}
		n.client, err = client.Connect(client.Options{Kubeconfig: account.Kubeconfig, Namespace: namespace})
		testutil.Must(s, err)
		n.next, n.client.HTTP.Transport = n.client.HTTP.Transport, n
		cfg, _, err := config.LoadBroker(nil, nil, append(overrides, fmt.Sprint("node.id=", i)))
		testutil.Must(s, err)
		s.change(func(c *assignment.Change) {
			n.id = c.AddIncarnation(assignment.Incarnation{NodeID: i, Phase: assignment.Starting, Endpoints: announced, Volumes: []string{"home"}}).ID
		})
		logger := slog.New(slog.NewTextHandler(s.Output(), nil)).With("node", i)
		lease := lease.Start(n.client, assignment.LeaseOptions{Config: cfg, Incarnation: n.id, Logger: logger, Addr: func(string) net.Addr { return nil }})
		s.Cleanup(lease.Stop)
		lease.MarkStarted()
		n.controller = Start(Options{Log: s.log, NodeID: i, Leases: lease, Pool: emptyPool{}, Topics: s, Logger: logger})
		s.Cleanup(n.controller.Stop)
		nodes = append(nodes, n)
	}
	s.await("all brokers run", func() bool { return len(s.load().brokers) == count })
	return nodes
}

// await returns how long it took.
func (s *simulation) await(what string, condition func() bool) time.Duration {
	s.Helper()
	began := time.Now()
	for timeout := time.After(time.Minute); ; {
		changed := s.log.Changed(s.log.Current().Version)
		if condition() {
			return time.Since(began)
		}
		select {
		case <-changed:
		case <-timeout:
			s.Fatalf("timed out before %s", what)
		}
	}
}

func TestFailoverOfTheController(t *testing.T) {
	t.Parallel()
	s := simulate(t, 0)
	s.want(6)
	nodes := s.startNodes(3)
	first := s.log.Current().Controller
	nodes[first].cut.Store(true)
	took := s.await("the controller is dead", func() bool { return s.log.Current().IsDead(nodes[first].id) })
	t.Logf("the controller was declared dead after %v", took)
	state, load := s.log.Current(), s.load()
	if state.Controller == first || len(load.brokers) != 2 || load.brokers[0].partitions+load.brokers[1].partitions != 6 {
		t.Errorf("%+v", state)
	}

	nodes[state.Controller].controller.Stop()
	took = s.await("the last broker is the controller", func() bool { return s.log.Current().Controller == 3-first-state.Controller })
	t.Logf("a released Lease was taken after %v", took)
}

func TestOutageOfTheAPIServerKillsNobody(t *testing.T) {
	t.Parallel()
	s := simulate(t, 0)
	nodes := s.startNodes(3)
	epoch := s.log.Current().ControllerEpoch
	for _, n := range nodes {
		n.cut.Store(true)
	}
	clock.Sleep(t.Context(), 5*time.Second)
	for _, n := range nodes {
		n.cut.Store(false)
		clock.Sleep(t.Context(), 700*time.Millisecond)
	}
	s.await("there is a controller again", func() bool { return s.log.Current().ControllerEpoch > epoch })
	if got := len(s.load().brokers); got != 3 {
		t.Errorf("%d brokers run", got)
	}
}

// BenchmarkIdleRequests counts the requests that idle brokers send to the API server.
func BenchmarkIdleRequests(b *testing.B) {
	for _, size := range []struct{ brokers, heartbeatMs, sessionMs int }{{3, 500, 3000}, {20, 500, 3000}, {100, 2000, 9000}} {
		b.Run(fmt.Sprint(size.brokers, "-brokers-", size.heartbeatMs, "ms"), func(b *testing.B) {
			s, count := simulate(b, 0), size.brokers
			nodes := s.startNodes(count, fmt.Sprint("broker.heartbeat.interval.ms=", size.heartbeatMs), fmt.Sprint("broker.session.timeout.ms=", size.sessionMs))
			total := func() (sum uint64) {
				for _, n := range nodes {
					for _, requests := range n.client.Requests() {
						sum += requests
					}
				}
				return sum
			}
			before := total()
			for b.Loop() {
				clock.Sleep(b.Context(), time.Second)
			}
			b.ReportMetric(float64(total()-before)/b.Elapsed().Seconds(), "requests/s")
			b.ReportMetric(float64(count-len(s.load().brokers)), "brokers-lost")
		})
	}
}
