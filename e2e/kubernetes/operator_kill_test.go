//go:build kubernetes

package kubernetes

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"kaas/e2e/process"
	"kaas/internal/testkit/testutil"
)

func TestOperatorKilledAtOneWrite(t *testing.T) {
	t.Parallel()
	d := sharedControlPlane(t).deploy()
	busy := d.startLoad("busy")
	if !d.killOperatorAtWrite(3, true) {
		t.Error("the operator finished before its third write")
	}
	busy.finish()
	d.checkTrashIsEmpty()
}

// Round n gives a new operator the same kinds of work and kills it at its n-th write. Its successor
// must finish the work, and keep every topic id and password that was visible.
func TestOperatorKilledAtEachWrite(t *testing.T) {
	testutil.Nightly(t, "an exhaustive search")
	t.Parallel()
	for name, delivered := range map[string]bool{"before the write": false, "after the write": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := sharedControlPlane(t).deploy()
			busy := d.startLoad("busy")
			n := 1
			for ; d.killOperatorAtWrite(n, delivered); n++ {
				if n > 60 {
					t.Fatal("the operator does not stop writing")
				}
			}
			// Two topics, two users, a Secret and a broker configuration take at least six writes.
			if n <= 6 {
				t.Errorf("the operator finished with %d writes", n-1)
			}
			busy.finish()
			d.checkTrashIsEmpty()
		})
	}
}

// killOperatorAtWrite runs one round, and reports whether the operator made n writes.
func (d *deployment) killOperatorAtWrite(n int, delivered bool) bool {
	t := d.t
	t.Helper()
	w := work{d: d, n: n}
	grownID := d.createTopic(w.named("grown"), 1)
	d.removeOperator()
	d.apply(topicManifest(w.named("new"), 2), topicManifest(w.named("grown"), 4),
		userManifest(w.named("generated"), w.named("new"), ""),
		secretManifest(w.named("own"), "chosen"), userManifest(w.named("referring"), w.named("grown"), w.named("own")),
		fmt.Sprintf("{apiVersion: kaas.io/v1alpha1, kind: KafkaBrokerConfig, metadata: {name: all}, spec: {config: {log.retention.ms: %s}}}", w.retention()))
	ownVersion := d.get("secrets", w.named("own")).part("metadata")["resourceVersion"]

	killer := &killer{left: n, delivered: delivered}
	killer.mu.Lock()
	d.OperatorProxy.Intercept(killer.intercept)
	d.startOperator()
	killer.victim = d.Operator
	killer.mu.Unlock()
	d.await("the operator is killed or done", func() error {
		if hasEnded(d.Operator) {
			return nil
		}
		return w.done()
	})
	d.removeOperator()
	d.OperatorProxy.Intercept(nil)
	id, password := w.topicID(), w.password()

	d.startOperator()
	d.await("the next operator is done", w.done)
	if id != nil {
		must(t, expect("the new topic's id", w.topicID(), id))
	}
	if password != "" {
		must(t, expect("the generated password", w.password(), password))
	}
	must(t, expect("the served id", any(idText(d.awaitTopic(w.named("new"), 2))), w.topicID()))
	must(t, expect("the grown topic's id", d.awaitTopic(w.named("grown"), 4), grownID))
	must(t, expect("the version of the referenced Secret", d.get("secrets", w.named("own")).part("metadata")["resourceVersion"], ownVersion))

	killer.mu.Lock()
	defer killer.mu.Unlock()
	t.Logf("write %d: %s", n, cmp.Or(killer.fatal, "none"))
	return killer.fatal != ""
}

// killer kills the operator at one of its writes. Leases and Events do not count: a kill there
// leaves the same resources as a kill at a neighbouring write.
type killer struct {
	delivered bool // whether the last write reaches the API server

	mu     sync.Mutex
	victim *process.Process
	left   int
	fatal  string // the write at which the operator was killed
}

func (k *killer) intercept(w http.ResponseWriter, r *http.Request, forward http.Handler) {
	if !isWrite(r) || strings.Contains(r.URL.Path, "/events") {
		forward.ServeHTTP(w, r)
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	switch k.left--; {
	case k.left > 0:
		forward.ServeHTTP(w, r)
	case k.left == 0:
		if k.delivered {
			forward.ServeHTTP(httptest.NewRecorder(), r)
		}
		k.fatal = r.Method + " " + r.URL.Path
		k.victim.Kill()
	}
}

// isWrite reports whether a request changes an object other than a Lease. An access review is a
// POST that stores nothing.
func isWrite(r *http.Request) bool {
	return r.Method != http.MethodGet && !strings.Contains(r.URL.Path, "/leases") && !strings.HasSuffix(r.URL.Path, "accessreviews")
}

// work names and inspects the resources of one round.
type work struct {
	d *deployment
	n int
}

func (w work) named(prefix string) string { return fmt.Sprint(prefix, "-", w.n) }
func (w work) retention() string          { return fmt.Sprint(900_000_000 + w.n) }

func (w work) topicID() any { return w.d.get("kafkatopics", w.named("new")).part("status")["topicId"] }

// password returns the generated password, from the Secret that the user owns.
func (w work) password() string {
	var owned []string
	for _, item := range asList(w.d.get("secrets", "")["items"]) {
		for _, owner := range asList(object(item).part("metadata")["ownerReferences"]) {
			if owner["kind"] == "KafkaUser" && owner["name"] == w.named("generated") {
				password, err := base64.StdEncoding.DecodeString(fmt.Sprint(object(item).part("data")["password"]))
				must(w.d.t, err)
				owned = append(owned, string(password))
			}
		}
	}
	if len(owned) > 1 {
		w.d.t.Fatalf("%s owns %d Secrets", w.named("generated"), len(owned))
	}
	return strings.Join(owned, "")
}

// done returns nil when all resources are ready and the broker serves them.
func (w work) done() error {
	d := w.d
	for _, one := range [][2]string{{"kafkatopics", w.named("new")}, {"kafkatopics", w.named("grown")},
		{"kafkausers", w.named("generated")}, {"kafkausers", w.named("referring")}, {"kafkabrokerconfigs", "all"}} {
		if err := d.ready(one[0], one[1]); err != nil {
			return err
		}
	}
	for _, login := range [][3]string{{w.named("generated"), w.password(), w.named("new")}, {w.named("referring"), "chosen", w.named("grown")}} {
		visible, err := d.visibleTo(login[0], login[1])
		if err = cmp.Or(err, expect("the visible topic", visible, login[2])); err != nil {
			return fmt.Errorf("%s: %w", login[0], err)
		}
	}
	return expect("the default retention", d.retentionOf(w.named("new")), w.retention())
}

// ready returns nil if a resource's status describes its current spec and has Ready=True.
func (d *deployment) ready(resource, name string) error {
	found := d.get(resource, name)
	for _, condition := range asList(found.part("status")["conditions"]) {
		if condition["type"] == "Ready" && condition["status"] == "True" && found.part("status")["observedGeneration"] == found.part("metadata")["generation"] {
			return nil
		}
	}
	return fmt.Errorf("%s/%s is not ready: %v", resource, name, found["status"])
}

// A second operator writes nothing while the first holds the Lease, and takes over when it dies.
func TestStandbyOperatorTakesOver(t *testing.T) {
	testutil.Nightly(t, "repeats the operator's own test with processes")
	t.Parallel()
	d := sharedControlPlane(t).deploy()
	id := d.createTopic("first", 1)
	leader, proxy := d.Operator, d.NewProxy(d.Accounts.Operator)
	asked := make(chan struct{})
	noteAsked := sync.OnceFunc(func() { close(asked) })
	proxy.Intercept(func(w http.ResponseWriter, r *http.Request, forward http.Handler) {
		if isWrite(r) && !hasEnded(leader) {
			t.Errorf("the standby operator sent %s %s", r.Method, r.URL.Path)
		}
		forward.ServeHTTP(w, r)
		if r.URL.Path == d.operatorLease() {
			noteAsked()
		}
	})
	d.OperatorProxy = proxy
	d.startOperator()
	select {
	case <-asked:
	case <-d.context().Done():
		t.Fatal("the standby operator does not read the Lease")
	}
	d.createTopic("second", 1)
	leader.Kill()
	d.apply(topicManifest("third", 1))
	d.awaitTopic("third", 1)
	must(t, expect("the first topic's id", d.awaitTopic("first", 1), id))
}
