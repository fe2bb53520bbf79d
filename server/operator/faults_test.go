//go:build kubernetes

package operator

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/testutil"
	"kaas/kube/client"
	"kaas/kube/crd"
	"kaas/meta"
	"kaas/obs"
)

var errInjected = errors.New("injected failure")

// faultyLink lets the nth write of an operator reach the API server and loses the response. Events and
// access reviews do not count, nor does the Lease, so that the next operator need not wait for it.
type faultyLink struct {
	n int
	// forGood also fails all later writes, as if the process had died.
	forGood bool
	struck  atomic.Bool

	mu     sync.Mutex
	writes int
}

func (l *faultyLink) wrap(next http.RoundTripper) http.RoundTripper {
	return roundTripper(func(r *http.Request) (*http.Response, error) {
		if r.Method == http.MethodGet || strings.Contains(r.URL.Path, "/leases") || strings.HasSuffix(r.URL.Path, "reviews") || strings.Contains(r.URL.Path, "/events") {
			return next.RoundTrip(r)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.writes++; l.writes > l.n && l.forGood {
			return nil, errInjected
		}
		response, err := next.RoundTrip(r)
		if l.writes != l.n {
			return response, err
		}
		if err == nil {
			_, _ = io.Copy(io.Discard, response.Body)
			_ = response.Body.Close()
		}
		l.struck.Store(true)
		return nil, errInjected
	})
}

func (s *site) createOneOfEach() {
	s.create(meta.KindTopic, "a", tree{"partitions": 2})
	s.create(meta.KindTopic, "b", tree{})
	s.create(meta.KindTopic, "b-twin", tree{"topicName": "b"})
	s.create(meta.KindBrokerConfig, "config", tree{"config": tree{"max.connections": 7}})
	s.create(meta.KindUser, "alice", tree{"authentication": tree{"type": "scram-sha-512"}})
}

func (s *site) awaitOneOfEach() {
	s.t.Helper()
	s.await(meta.KindTopic, "a", "Reconciled")
	s.await(meta.KindTopic, "b", "Reconciled")
	if twin := s.await(meta.KindTopic, "b-twin", "TopicNameConflict"); twin.Status.TopicID != "" {
		s.t.Error("two resources have the topic b")
	}
	s.await(meta.KindBrokerConfig, "config", "Reconciled")
	s.await(meta.KindUser, "alice", "Reconciled")
	s.await(crd.KindCluster, "kaas", "NoBrokers")
}

// minted returns the values that must never change once they are stored.
func (s *site) minted() map[string]string {
	values := map[string]string{}
	for _, name := range []string{"a", "b"} {
		var topic resource
		s.do(http.MethodGet, s.path(meta.KindTopic, name), nil, &topic)
		values[name] = topic.Status.TopicID
	}
	var secrets struct {
		Items []struct{ Data struct{ Password string } }
	}
	s.do(http.MethodGet, "/api/v1/namespaces/"+s.namespace+"/secrets", nil, &secrets)
	for _, secret := range secrets.Items {
		values["password"] += secret.Data.Password
	}
	return values
}

func TestFailureAtEachWrite(t *testing.T) {
	s := newSite(t)
	s.createOneOfEach()
	counter := &faultyLink{}
	o := s.start(wrapClient(s.admin(), counter.wrap))
	s.awaitOneOfEach()
	o.stop()
	// Three topics, the config, two Secrets, the user, and the KafkaCluster with its status.
	if counter.writes < 9 {
		t.Fatalf("only %d writes were counted", counter.writes)
	}
	for n := 1; n <= counter.writes; n++ {
		for _, forGood := range []bool{false, true} {
			t.Run(fmt.Sprintf("write %d, for good %v", n, forGood), func(t *testing.T) {
				failAt(newSite(t), &faultyLink{n: n, forGood: forGood}, counter.writes)
			})
		}
	}
}

func failAt(s *site, link *faultyLink, writes int) {
	s.createOneOfEach()
	o := s.start(wrapClient(s.admin(), link.wrap))
	// A run can need fewer writes than the one that was counted.
	for extra := 0; !link.struck.Load(); extra++ {
		if extra > 1200 {
			s.t.Fatalf("write %d of %d never came", link.n, writes)
		}
		if extra%40 == 39 {
			s.create(meta.KindTopic, fmt.Sprint("extra-", extra), tree{})
		}
		pause(s.t)
	}
	before := s.minted()
	if link.forGood {
		o.stop()
		s.start(s.admin())
	}
	s.awaitOneOfEach()
	for what, now := range s.minted() {
		if now == "" || before[what] != "" && before[what] != now {
			s.t.Errorf("%s was %q and is %q", what, before[what], now)
		}
	}
}

// The first operator loses its Lease while a status write with a new topic id is on its way. The
// write arrives after the successor has given the topic an id.
func TestDelayedWriteOfADeposedLeader(t *testing.T) {
	s := newSite(t)
	var cut atomic.Bool
	held, deliver, delivered := make(chan struct{}), make(chan struct{}), make(chan int, 1)
	deliverOnce := sync.OnceFunc(func() { close(deliver) })
	defer deliverOnce()
	s.create(meta.KindTopic, "a", tree{})
	first := s.start(wrapClient(s.admin(), func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			if cut.Load() {
				return nil, errInjected
			}
			if !strings.HasSuffix(r.URL.Path, "/kafkatopics/a/status") {
				return next.RoundTrip(r)
			}
			cut.Store(true)
			close(held)
			<-deliver
			response, err := next.RoundTrip(r.WithContext(t.Context()))
			if err != nil {
				t.Error(err)
				delivered <- 0
			} else {
				delivered <- response.StatusCode
			}
			return response, err
		})
	}))
	<-held
	s.start(s.admin())
	id := s.await(meta.KindTopic, "a", "Reconciled").Status.TopicID
	deliverOnce()
	if code := <-delivered; code == http.StatusOK {
		t.Error("the API server took the delayed write")
	}
	testutil.Await(t, "the first operator stops leading", func() bool { return !first.leading.Load() })
	if now := s.await(meta.KindTopic, "a", "Reconciled").Status.TopicID; now != id {
		t.Errorf("the topic id changed from %s to %s", id, now)
	}
}

func TestWaitsForWhatIsMissing(t *testing.T) {
	t.Parallel()
	env, err := kubeenv.Start(kubeenv.Options{NoCRDs: true})
	testutil.Must(t, err)
	t.Cleanup(env.Stop)
	s := siteOn(t, env)
	grant := func(resources ...string) *client.Client {
		return s.connect(env.ServiceAccount(t.Context(), s.namespace, "operator", kubeenv.Rule{APIGroups: []string{"*"}, Resources: resources, Verbs: []string{"*"}}))
	}
	client := grant("leases", "kafkatopics")
	env.KillAPIServer()
	o := s.start(client)
	o.awaitHealth(t, "is not available")
	testutil.Must(t, env.StartAPIServer())
	o.awaitHealth(t, "CustomResourceDefinitions are missing: kafkatopics.kaas.io")
	testutil.Must(t, env.ApplyCRDs(t.Context()))
	o.awaitHealth(t, "RBAC rights are missing: patch on kafkatopics/status in namespace "+s.namespace)
	if o.leading.Load() {
		t.Error("an operator that cannot work holds the Lease")
	}
	grant("*")
	o.awaitHealth(t, "")
	s.create(meta.KindTopic, "a", tree{})
	s.await(meta.KindTopic, "a", "Reconciled")

	grant("pods")
	o.awaitHealth(t, "get, update on leases kaas-operator")
	testutil.Await(t, "the term ends", func() bool { return !o.leading.Load() })
	s.create(meta.KindTopic, "b", tree{})
	grant("*")
	s.await(meta.KindTopic, "b", "Reconciled")
	o.awaitHealth(t, "")
}

// Events and the KafkaCluster are reports, and must not hold up topics.
func TestWorksWithoutEventsAndKafkaCluster(t *testing.T) {
	s := newSite(t)
	resources := []string{"leases", "secrets"}
	for _, kind := range requiredKinds() {
		resources = append(resources, crd.Plural(kind), crd.Plural(kind)+"/status")
	}
	o := s.start(s.connect(s.env.ServiceAccount(t.Context(), s.namespace, "operator", kubeenv.Rule{APIGroups: []string{"*"}, Resources: resources, Verbs: []string{"*"}})))
	s.create(meta.KindTopic, "a", tree{})
	s.await(meta.KindTopic, "a", "Reconciled")
	o.awaitHealth(t, "")
}

func TestChartGrantsEveryRight(t *testing.T) {
	s := newSite(t)
	release, err := s.env.InstallRBAC(t.Context(), s.namespace, "blue")
	client := s.connect(release.Operator, err)
	c, err := newChecker(client, s.config("kubernetes.cluster.name=blue"), &obs.Health{}, obs.Discard())
	testutil.Must(t, err)
	testutil.Eventually(t, func() error {
		if found := c.check(t.Context()); found != (findings{}) {
			return fmt.Errorf("%+v", found)
		}
		return nil
	})
}
