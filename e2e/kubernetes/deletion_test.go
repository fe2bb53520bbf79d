//go:build kubernetes

package kubernetes

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/testutil"
)

func TestKubectlDeleteMovesToTrash(t *testing.T) {
	t.Parallel()
	d := sharedControlPlane(t).deploy()
	running, stopped, reapplied := d.filledTopic("running"), d.filledTopic("stopped"), d.filledTopic("reapplied")

	d.kubectl("delete", "kafkatopic", "running")
	d.awaitTrashed("running", running.id)
	running.restore()

	d.first.Kill()
	d.kubectl("delete", "kafkatopic", "stopped")
	d.startBroker()
	d.awaitTrashed("stopped", stopped.id)
	stopped.restore()

	// A GitOps tool prunes the resource, and later applies it again without status.
	d.kubectl("delete", "kafkatopic", "reapplied")
	d.awaitTrashed("reapplied", reapplied.id)
	d.apply(topicManifest("reapplied", loadPartitions))
	d.awaitTopic("reapplied", loadPartitions)
	reapplied.restore("--replace")

	d.crashBroker()
	for _, l := range []*load{running, stopped, reapplied} {
		l.verify()
		must(t, expect("status.topicId of "+l.topic, d.get("kafkatopics", l.topic).part("status")["topicId"], any(idText(l.id))))
	}
}

func TestDeleteTopicsDestroysData(t *testing.T) {
	t.Parallel()
	d := sharedControlPlane(t).deploy()
	plain, interrupted := d.filledTopic("plain"), d.filledTopic("interrupted")
	if len(d.directories("plain")) != loadPartitions {
		t.Fatalf("the topic's directories are %q", d.directories("plain"))
	}
	_, err := d.admin.DeleteTopic(d.context(), "plain")
	must(t, err)
	d.checkDestroyed(plain)
	if _, err := d.admin.DeleteTopic(d.context(), "plain"); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		t.Errorf("a second DeleteTopics: %v", err)
	}
	if _, err := d.admin.CreateTopic(d.context(), 1, 1, nil, "interrupted"); !errors.Is(err, kerr.TopicAlreadyExists) {
		t.Errorf("CreateTopics of an existing topic: %v", err)
	}

	// The broker dies after the API server has deleted the resource, before it sees the response.
	killed := make(chan struct{})
	kill := sync.OnceFunc(func() { d.first.Kill(); close(killed) })
	d.BrokerProxy.Intercept(func(w http.ResponseWriter, r *http.Request, forward http.Handler) {
		if r.Method != http.MethodDelete {
			forward.ServeHTTP(w, r)
			return
		}
		// The body can arrive after the headers, and a stalled proxy would discard it.
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Errorf("read the DELETE request: %v", err)
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		d.BrokerProxy.Stall() // the watch must not tell it either
		forward.ServeHTTP(httptest.NewRecorder(), r)
		kill()
	})
	request := &kmsg.DeleteTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("interrupted")}}}
	if response, err := d.client().SeedBrokers()[0].Request(d.context(), request); err == nil {
		t.Fatalf("the broker answered before the API server did: %+v", response)
	}
	select {
	case <-killed:
	case <-d.context().Done():
		t.Fatal("the broker did not delete the resource")
	}
	d.BrokerProxy.Intercept(nil)
	d.BrokerProxy.Resume()
	d.startBroker()
	// The broker cannot tell its own request from a kubectl delete, and the client got no answer.
	d.awaitTrashed("interrupted", interrupted.id)
	interrupted.restore()

	_, err = d.admin.DeleteTopic(d.context(), "interrupted")
	must(t, err)
	d.crashBroker()
	d.checkDestroyed(interrupted)
}

// checkDestroyed checks that nothing is left of a topic, and that its name can be used again.
func (d *deployment) checkDestroyed(l *load) {
	d.t.Helper()
	d.await("the data of "+l.topic+" is gone", func() error { return expect("directories", len(d.directories(l.topic)), 0) })
	for _, item := range asList(d.get("kafkatopics", "")["items"]) {
		if object(item).part("status")["topicId"] == idText(l.id) {
			d.t.Errorf("the resource is left: %v", item)
		}
	}
	d.checkTrashIsEmpty()
	if d.createTopic(l.topic, loadPartitions) == l.id {
		d.t.Errorf("the new topic %s has the id of the deleted one", l.topic)
	}
	d.newLoad(l.topic).verify() // it is empty
	d.await("the offsets of "+l.topic+" are gone", func() error {
		offsets, err := d.admin.FetchOffsets(d.context(), l.topic)
		if errors.Is(err, kerr.GroupIDNotFound) {
			return nil
		}
		return cmp.Or(err, expect("committed offsets", len(offsets[l.topic]), 0))
	})
	_, err := d.admin.DeleteTopic(d.context(), l.topic)
	must(d.t, err)
}

func (d *deployment) directories(topic string) []string {
	found, err := filepath.Glob(filepath.Join(d.first.LogDir, "incarnations", "*", topic+"-*"))
	must(d.t, err)
	return found
}

// Deleting a definition or a namespace deletes every resource, those of the internal topics too.
func TestEverythingDeleted(t *testing.T) {
	testutil.Nightly(t, "starts its own control plane")
	t.Parallel()
	// The accidents take turns on one control plane, since the first hits all namespaces.
	env := privateControlPlane(t, kubeenv.Options{ControllerManager: true}).Env
	t.Run("namespace", func(t *testing.T) {
		d := (&controlPlane{env, t}).deploy()
		orders, payments := d.filledTopic("orders"), d.filledTopic("payments")
		d.run("delete", "namespace", d.namespace)
		d.awaitTrashed("orders", orders.id)
		d.awaitTrashed("payments", payments.id)

		// A new installation finds the volume again.
		d.Kill(firstNode)
		d.Operator.Kill()
		d.run("create", "namespace", d.namespace)
		d.installRBAC()
		d.startOperator()
		d.startBroker()
		d.createTopic("new", 1)
		orders.restore()
		payments.reapply()
	})
	t.Run("definitions", func(t *testing.T) {
		testutil.Nightly(t, "the same loss as that of the namespace")
		d := (&controlPlane{env, t}).deploy()
		orders, payments := d.filledTopic("orders"), d.filledTopic("payments")
		internal := d.awaitTopic("__consumer_offsets", 3)
		d.run("delete", "-f", "../../deploy/crds")
		d.awaitTrashed("orders", orders.id)
		d.awaitTrashed("payments", payments.id)
		if o := d.adminWrites("orders", outageTimeout)["CreateTopics"]; o.err == nil || errors.Is(o.err, kerr.UnknownServerError) {
			t.Errorf("CreateTopics without the definitions: %v (%q)", o.err, o.message)
		}

		must(t, d.ApplyCRDs(t.Context()))
		d.apply(topicManifest("new", 1))
		d.awaitTopic("new", 1)
		orders.restore()
		d.crashBroker()
		payments.reapply()
		orders.verify()
		must(t, expect("the id of __consumer_offsets", d.awaitTopic("__consumer_offsets", 3), internal))
	})
}

// reapply checks that a topic which went with all others waits in the trash for its manifest.
func (l *load) reapply() {
	d := l.d
	d.t.Helper()
	d.await(l.topic+" never expires", func() error { return expect("never", strings.Contains(d.kaas("trash", "list"), "never"), true) })
	if _, err := d.admin.CreateTopic(d.context(), 1, 1, nil, l.topic); !errors.Is(err, kerr.TopicAlreadyExists) {
		d.t.Fatalf("CreateTopics over a lost topic: %v", err)
	}
	d.apply(topicManifest(l.topic, 1))
	d.awaitReady(l.topic, l.id, "Reconciled")
	l.verify()
}
