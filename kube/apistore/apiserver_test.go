//go:build kubernetes

package apistore

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func (n namespace) kubectl(arguments ...string) string {
	n.Helper()
	output, err := n.env.Kubectl(n.Context(), append([]string{"-n", n.name}, arguments...)...)
	testutil.Must(n, err)
	return output
}

func (n namespace) apply(manifests string) {
	n.Helper()
	testutil.Must(n, n.env.Apply(n.Context(), n.name, manifests))
}

func (n namespace) create(store *Store, kafkaName string) *meta.KafkaTopic {
	n.Helper()
	created, err := store.Create(n.Context(), meta.NewKafkaTopic(kafkaName))
	testutil.Must(n, err)
	return created.(*meta.KafkaTopic)
}

// list returns "name in the store=name in Kafka" for each object.
func (n namespace) list(store *Store, kind meta.Kind) (names []string, err error) {
	objects, _, err := store.List(n.Context(), kind)
	for _, object := range objects {
		names = append(names, object.Meta().Name+"="+object.KafkaName())
	}
	return names, err
}

func (n namespace) wantList(store *Store, kind meta.Kind, want ...string) {
	n.Helper()
	slices.Sort(want)
	if got, err := n.list(store, kind); err != nil || !slices.Equal(got, want) {
		n.Errorf("got %q and error %v, want %q", got, err, want)
	}
}

func (n namespace) watch(store *Store) <-chan meta.Event {
	n.Helper()
	_, revision, err := store.List(n.Context(), meta.KindTopic)
	testutil.Must(n, err)
	events, err := store.Watch(n.Context(), meta.KindTopic, revision)
	testutil.Must(n, err)
	return events
}

func (n namespace) wantEvent(events <-chan meta.Event, eventType meta.EventType, name string) {
	n.Helper()
	select {
	case event := <-events:
		if event.Type != eventType || event.Object.Meta().Name != name {
			n.Fatalf("got %v of %+v, want %v of %s", event.Type, event.Object, eventType, name)
		}
	case <-time.After(time.Minute):
		n.Fatalf("no %v of %s", eventType, name)
	}
}

func (n namespace) awaitListError(store *Store, want error) {
	n.Helper()
	testutil.Eventually(n, func() error {
		if names, err := n.list(store, meta.KindTopic); !errors.Is(err, want) {
			return fmt.Errorf("got %q and error %v, want error %v", names, err, want)
		}
		return nil
	})
}

func manifest(kind meta.Kind, metadata string) string {
	return fmt.Sprintf("---\n{apiVersion: kaas.io/v1alpha1, kind: %s, metadata: {%s}, spec: {}}\n", kind, metadata)
}

func TestListShowsOwnWrites(t *testing.T) {
	n := newNamespace(t)
	store := n.open()
	for range 30 {
		n.create(store, "a")
		n.wantList(store, meta.KindTopic, "a=a")
		testutil.Must(t, store.Delete(t.Context(), meta.KindTopic, "a", ""))
		n.wantList(store, meta.KindTopic)
	}
}

func TestClustersOfOneNamespace(t *testing.T) {
	n := newNamespace(t)
	n.apply(manifest(meta.KindTopic, "name: taken, labels: {kaas.io/cluster: blue}"))
	unnamed, blue := n.open(), n.open("kubernetes.cluster.name=blue")
	offsets := meta.TopicResourceName(meta.ConsumerOffsetsTopic)
	for _, store := range []*Store{unnamed, blue} {
		n.create(store, "orders")
		n.create(store, meta.ConsumerOffsetsTopic)
	}
	taken := n.create(unnamed, "taken").Metadata.Name
	n.wantList(unnamed, meta.KindTopic, "orders=orders", offsets+"=__consumer_offsets", taken+"=taken")
	n.wantList(blue, meta.KindTopic, "blue.orders=orders", "blue."+offsets+"=__consumer_offsets", "taken=taken")
	for store, name := range map[*Store]string{unnamed: "taken", blue: "orders"} {
		if _, err := store.Create(t.Context(), meta.NewKafkaTopic(name)); !errors.Is(err, meta.ErrAlreadyExists) {
			t.Errorf("second creation of %s: %v", name, err)
		}
		_, getErr := store.Get(t.Context(), meta.KindTopic, name)
		_, patchErr := store.Patch(t.Context(), meta.KindTopic, name, []byte(`{"spec":{"partitions":9}}`))
		for _, err := range []error{getErr, patchErr, store.Delete(t.Context(), meta.KindTopic, name, "")} {
			if !errors.Is(err, meta.ErrNotFound) {
				t.Errorf("the other cluster's %s: %v", name, err)
			}
		}
	}

	ofUnnamed, ofBlue := n.watch(unnamed), n.watch(blue)
	n.kubectl("label", "kafkatopic", "blue.orders", meta.ClusterLabel+"-")
	n.wantEvent(ofBlue, meta.Deleted, "blue.orders")
	n.wantEvent(ofUnnamed, meta.Added, "blue.orders")
}

func TestOtherNamespaces(t *testing.T) {
	n, shop, ignored := newNamespace(t), newNamespace(t), newNamespace(t)
	const label = "labels: {kaas.io/cluster: wide}"
	for _, in := range []namespace{n, shop, ignored} {
		in.apply(manifest(meta.KindTopic, "name: a, "+label) + manifest(meta.KindBrokerConfig, "name: c, "+label))
	}
	all := n.open("kubernetes.cluster.name=wide", "kubernetes.watch.namespaces=*", "kubernetes.namespace.prefixes=*:*")
	n.wantList(all, meta.KindTopic, "a=a", shop.name+"/a=a", ignored.name+"/a=a")
	n.wantList(all, meta.KindBrokerConfig, "c=")

	store, name := n.open("kubernetes.cluster.name=wide", "kubernetes.watch.namespaces="+shop.name, "kubernetes.namespace.prefixes=*:a"), shop.name+"/a"
	n.wantList(store, meta.KindTopic, "a=a", name+"=a")
	object, err := store.Get(t.Context(), meta.KindTopic, name)
	testutil.Must(t, err)
	object.(*meta.KafkaTopic).Spec.Partitions = new(int32(2))
	object, err = store.Update(t.Context(), object)
	testutil.Must(t, err)
	if spec := shop.kubectl("get", "kafkatopic", "a", "-o", "jsonpath={.spec}"); spec != `{"partitions":2}` {
		t.Errorf("the spec became %s", spec)
	}
	testutil.Must(t, store.Delete(t.Context(), meta.KindTopic, name, object.Meta().UID))
	n.wantList(store, meta.KindTopic, "a=a")
	_, err = store.Create(t.Context(), object) // as from the trash
	testutil.Must(t, err)
	n.wantList(store, meta.KindTopic, "a=a", name+"=a")
}

func TestWritesKeepWhatOthersOwn(t *testing.T) {
	n := newNamespace(t)
	n.apply(manifest(meta.KindTopic, `name: a, finalizers: [example.com/hold], annotations: {`+lastAppliedAnnotation+`: "{}"},
  ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: owner, uid: "1"}]`))
	store := n.open()
	others := func() string {
		return n.kubectl("get", "kafkatopic", "a", "-o", "jsonpath={.metadata.finalizers}{.metadata.ownerReferences}{.metadata.annotations}")
	}
	before, topic := others(), meta.NewKafkaTopic("a")
	topic.Spec.Partitions, topic.Status.PartitionCount = new(int32(2)), 2
	_, err := store.Update(t.Context(), topic)
	testutil.Must(t, err)
	_, err = store.UpdateStatus(t.Context(), topic)
	testutil.Must(t, err)
	if after := others(); after != before {
		t.Errorf("before: %s\nafter: %s", before, after)
	}

	// A topic that waits for a finalizer is deleted, and its name in Kafka is free.
	events := n.watch(store)
	testutil.Must(t, store.Delete(t.Context(), meta.KindTopic, "a", ""))
	n.wantEvent(events, meta.Deleted, "a")
	n.wantList(store, meta.KindTopic, n.create(store, "a").Metadata.Name+"=a")
	n.kubectl("patch", "kafkatopic", "a", "--type=merge", "-p", `{"metadata":{"finalizers":null}}`)
}

func TestArgoCDAnnotations(t *testing.T) {
	n := newNamespace(t)
	store := n.open("kubernetes.cluster.name=blue", "admin.argocd.enabled=true", "admin.argocd.application=apps")
	created, err := store.Create(t.Context(), meta.NewKafkaBrokerConfig(nil))
	testutil.Must(t, err)
	want := map[string]string{
		"argocd.argoproj.io/tracking-id":     "apps:kaas.io/KafkaBrokerConfig:" + n.name + "/blue.all-brokers",
		"argocd.argoproj.io/sync-options":    "Prune=false,Delete=false",
		"argocd.argoproj.io/compare-options": "IgnoreExtraneous",
	}
	if got := created.Meta().Annotations; fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %v", got)
	}
}

func TestRBACDenial(t *testing.T) {
	n := newNamespace(t)
	account, err := n.env.ServiceAccount(t.Context(), n.name, "reader",
		kubeenv.Rule{APIGroups: []string{"kaas.io"}, Resources: []string{"kafkatopics"}, Verbs: []string{"list"}})
	testutil.Must(t, err)
	store := openStore(t, account.Kubeconfig)
	if _, err := store.Create(t.Context(), meta.NewKafkaTopic("a")); !errors.Is(err, meta.ErrForbidden) {
		t.Errorf("Create: %v", err)
	}
	// Without a watch the list would go stale.
	if _, err := n.list(store, meta.KindTopic); !errors.Is(err, meta.ErrForbidden) || !errors.Is(err, meta.ErrUnavailable) {
		t.Errorf("List: %v", err)
	}
}

func TestAdmissionDenial(t *testing.T) {
	n := newNamespace(t)
	n.apply(strings.ReplaceAll(`
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: NAMESPACE}
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: NAMESPACE}}
    resourceRules: [{apiGroups: [kaas.io], apiVersions: ["*"], operations: [CREATE], resources: [kafkatopics]}]
  validations: [{expression: "false", message: Ask the platform team.}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: NAMESPACE}
spec: {policyName: NAMESPACE, validationActions: [Deny]}
---
{apiVersion: v1, kind: ResourceQuota, metadata: {name: q}, spec: {hard: {count/kafkabrokerconfigs.kaas.io: "0"}}}
`, "NAMESPACE", n.name))
	n.kubectl("patch", "resourcequota", "q", "--subresource=status", "--type=merge", "-p", // as the controller-manager would
		`{"status":{"hard":{"count/kafkabrokerconfigs.kaas.io":"0"},"used":{"count/kafkabrokerconfigs.kaas.io":"0"}}}`)
	store, attempts := n.open(), 0
	for want, object := range map[string]meta.Object{"Ask the platform team.": meta.NewKafkaTopic("a"), "exceeded quota": meta.NewKafkaBrokerConfig(nil)} {
		testutil.Eventually(t, func() error { // the API server takes a moment to load them
			attempts++
			object.Meta().Name = fmt.Sprint("a", attempts)
			_, err := store.Create(t.Context(), object)
			if denied, ok := errors.AsType[*meta.DeniedError](err); !ok || !strings.Contains(denied.Message, want) {
				return fmt.Errorf("got %v, want a denial with %q", err, want)
			}
			return nil
		})
	}
}

func TestCrowdedNamespaceIsJudgedInRounds(t *testing.T) {
	testutil.Nightly(t, "waits for several lists")
	n := newNamespace(t)
	const count = 60
	var manifests strings.Builder
	for i := range count {
		manifests.WriteString(manifest(meta.KindTopic, fmt.Sprintf("name: t%d, annotations: {a: %s}", i, strings.Repeat("x", 64<<10))))
	}
	n.apply(manifests.String())
	store, judged, mostListed := n.open(), map[string]bool{}, 0
	testutil.Eventually(t, func() error {
		objects, _, err := store.List(t.Context(), meta.KindTopic)
		testutil.Must(t, err)
		mostListed = max(mostListed, len(objects))
		for _, object := range objects {
			if topic := object.(*meta.KafkaTopic); !judged[topic.Metadata.Name] {
				topic.Status.ObservedGeneration = 1
				_, err := store.UpdateStatus(t.Context(), topic)
				testutil.Must(t, err)
				judged[topic.Metadata.Name] = true
			}
		}
		if len(judged) < count {
			return fmt.Errorf("%d resources are judged", len(judged))
		}
		return nil
	})
	if mostListed == count {
		t.Error("the store has held all resources")
	}
	n.kubectl("delete", "kafkatopics", "--all", "--wait=false")
	testutil.Eventually(t, func() error {
		_, unseen, _, err := store.ListSeen(t.Context(), meta.KindTopic)
		return errors.Join(err, unseen[n.name])
	})
}

// The tests below disturb the shared API server, so no test of this package may be parallel at the top.

func TestCRDDeletedAndAppliedAgain(t *testing.T) {
	n := newNamespace(t)
	store := n.open()
	n.create(store, "a")
	events := n.watch(store)
	n.kubectl("delete", "crd", "kafkatopics.kaas.io")
	n.wantEvent(events, meta.Deleted, "a")
	n.awaitListError(store, meta.ErrUnavailable)
	if _, err := store.Get(t.Context(), meta.KindTopic, "a"); !errors.Is(err, meta.ErrUnavailable) || !strings.Contains(err.Error(), "kaas crds") {
		t.Errorf("Get without the CRD: %v", err)
	}
	testutil.Must(t, n.env.ApplyCRDs(t.Context()))
	n.create(store, "b")
	n.wantEvent(events, meta.Added, "b")
}

func TestOutageOfTheAPIServer(t *testing.T) {
	testutil.Nightly(t, "TestAPIServerKilledUnderLoad also restarts the server")
	n := newNamespace(t)
	store := n.open()
	n.create(store, "deleted")
	n.create(store, "stays")
	events := n.watch(store)
	n.env.KillAPIServer()
	n.awaitListError(store, meta.ErrUnavailable)
	n.awaitListError(n.open(), meta.ErrUnavailable)
	if _, err := store.Create(t.Context(), meta.NewKafkaTopic("a")); !errors.Is(err, meta.ErrUnavailable) {
		t.Errorf("Create: %v", err)
	}
	testutil.Must(t, n.env.StartAPIServer())
	testutil.Must(t, n.open().Delete(t.Context(), meta.KindTopic, "deleted", ""))
	n.wantEvent(events, meta.Deleted, "deleted")
	n.wantList(store, meta.KindTopic, "stays=stays")
}
