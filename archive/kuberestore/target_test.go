package kuberestore

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"kaas/archive/backup"
	"kaas/internal/testkit/testutil"
	"kaas/kube/client"
	"kaas/meta"
	"kaas/meta/config"
)

// recorder notes the writes that it gets.
type recorder struct {
	meta.ResourceStore
	mu     sync.Mutex
	writes []string
}

func (r *recorder) note(verb string, object meta.Object) (meta.Object, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	line := verb + " " + object.Meta().Name
	if topic, ok := object.(*meta.KafkaTopic); ok {
		line += fmt.Sprint(" ", topic.Metadata.Annotations[meta.TopicIDAnnotation], " ", topic.Spec.Config)
	}
	if brokers, ok := object.(*meta.KafkaBrokerConfig); ok {
		line += fmt.Sprint(" ", brokers.Spec.Config)
	}
	r.writes = append(r.writes, line)
	return object, nil
}

func (r *recorder) Create(_ context.Context, o meta.Object) (meta.Object, error) {
	return r.note("create", o)
}

func (r *recorder) Update(_ context.Context, o meta.Object) (meta.Object, error) {
	return r.note("update", o)
}

var first, second = meta.UUID{1}, meta.UUID{2}

func topic(name string, id meta.UUID, annotations, retentionMs string) string {
	return fmt.Sprintf(`{apiVersion: kaas.io/v1alpha1, kind: KafkaTopic, metadata: {name: %s, annotations: {%s}}, spec: {topicName: %s, config: {retention.ms: %s}},
  status: {topicId: "%s", topicName: %[3]s, partitionCount: 2, conditions: [{type: Ready, status: "True"}]}}`, strings.Trim(strings.ReplaceAll(name, "_", "-"), "-"), annotations, name, retentionMs, id)
}

func user(name, annotations string) string {
	return fmt.Sprintf("{apiVersion: kaas.io/v1alpha1, kind: KafkaUser, metadata: {name: %s, annotations: {%s}}, spec: {userName: %[1]s}}", name, annotations)
}

func brokerConfig(name, spec, status string) string {
	return fmt.Sprintf("{apiVersion: kaas.io/v1alpha1, kind: KafkaBrokerConfig, metadata: {name: %s}, spec: {%s}, status: {%s}}", name, spec, status)
}

func groupConfig(name, timeoutMs string) string {
	return fmt.Sprintf("{apiVersion: kaas.io/v1alpha1, kind: KafkaGroupConfig, metadata: {name: %s}, spec: {config: {consumer.session.timeout.ms: %s}}}", name, timeoutMs)
}

func TestWhatARestoreWrites(t *testing.T) {
	internal := topic(meta.ConsumerOffsetsTopic, first, "", "9")
	saved := []string{internal, topic("same", first, "", "9"), topic("shortened", first, "", "9"), topic("deleted", first, "", "9"), topic("replaced", first, "", "9"), user("revoked", "")}
	survivors := []string{internal, topic("same", first, "", "9"), topic("shortened", first, "", "1"), topic("later", second, "", "9"),
		topic("replaced", second, fmt.Sprintf("%s: %q", meta.TopicIDAnnotation, second), "9")}
	defaults := []string{brokerConfig("all", "config: {log.retention.ms: 9}", "")}
	mistaken := []string{
		brokerConfig("all", "config: {log.retention.ms: 1, log.cleanup.policy: compact, max.connections: 5}", ""),
		brokerConfig("one", "brokerId: 1, config: {logRetentionBytes: 1}", ""),
	}
	const acls = "authorization: {type: simple, acls: [{resource: {type: topic, name: a}, operations: [Read]}]}, userName"
	withID := func(write string) string { return fmt.Sprint(write, " ", first, " map[retention.ms:9]") }
	for name, c := range map[string]struct {
		saved, present []string
		goBack         bool
		writes, said   []string
	}{
		"a new Kubernetes": {saved: saved, writes: []string{withID("create deleted"), withID("create replaced"), "create revoked", withID("create same"), withID("create shortened")}},
		"Kubernetes has survived": {saved: saved, present: survivors, writes: []string{withID("create deleted"), withID("update replaced")},
			said: []string{`"revoked" was deleted after the backup and stays deleted`, `"later" is not in the backup`, `"shortened" keeps its configuration`}},
		"back to an earlier time": {saved: saved, present: survivors, goBack: true,
			writes: []string{withID("create deleted"), "create revoked", withID("update replaced"), "update shortened  map[retention.ms:9]"},
			said:   []string{`"revoked" was deleted after the backup and comes back`}},
		"tiered since": {saved: saved[2:3], goBack: true, writes: []string{"update shortened  map[remote.storage.enable:true retention.ms:9]"},
			present: []string{strings.Replace(survivors[2], "partitionCount", `config: {remote.storage.enable: "true"}, partitionCount`, 1)}},
		"mistaken defaults": {saved: defaults, present: mistaken, goBack: true,
			writes: []string{"update all map[log.retention.ms:9 max.connections:5]", "update one map[]"},
			said:   []string{`no defaults of topics: it differs in ["max.connections"]`}},
		"newer defaults and the newest cut": {saved: defaults, present: mistaken, said: []string{`"broker 1" keeps its settings`}},
		"defaults that were refused at the cut": {present: defaults, goBack: true, writes: []string{"update all map[log.retention.ms:99]"},
			saved: []string{brokerConfig("all", "config: {log.retention.ms: x}", `config: {log.retention.ms: "99"}, conditions: [{type: Ready, status: "False"}]`)}},
		"an internal topic": {saved: saved[:1], present: []string{topic(meta.ConsumerOffsetsTopic, first, "", "1")}, goBack: true,
			writes: []string{"update consumer-offsets  map[retention.ms:9]"}},
		"what stays": {saved: []string{user("a", ""), groupConfig("g", "50000")}, goBack: true,
			present: []string{strings.Replace(user("a", ""), "userName", acls, 1), user("b", ""), groupConfig("g", "51000"), groupConfig("h", "50000")},
			said:    []string{"keeps its present ACLs\n", `"b" is not in the backup and stays`, `"g" keeps its settings`, `"h" is not in the backup and stays`, "present passwords"}},
		"other namespaces": {saved: []string{user("a", backup.OriginAnnotation+": watched/x"), user("b", backup.OriginAnnotation+": other/y")}, writes: []string{"create b", "create watched/x"}},
	} {
		t.Run(name, func(t *testing.T) {
			var said strings.Builder
			target := Target{Client: &client.Client{Namespace: "own"}, Config: &config.Broker{KubernetesWatchNamespaces: []string{"watched"}}, GoBack: c.goBack, Out: &said}
			decode := func(manifests []string) []meta.Object {
				objects, err := target.decode(backup.Manifests{OfCluster: true, ByPath: map[string][]byte{"all.yaml": []byte(strings.Join(manifests, "\n---\n"))}})
				testutil.Must(t, err)
				return objects
			}
			present, store := map[identity]meta.Object{}, new(recorder)
			for _, object := range decode(c.present) {
				present[identityOf(object)] = object
			}
			testutil.Must(t, target.apply(t.Context(), store, decode(c.saved), present))
			if slices.Sort(store.writes); !slices.Equal(store.writes, c.writes) {
				t.Errorf("wrote %q\nwant  %q", store.writes, c.writes)
			}
			for _, want := range c.said {
				if !strings.Contains(said.String(), want) {
					t.Errorf("it does not say %s:\n%s", want, &said)
				}
			}
		})
	}
}

func TestSchemaThatExistsKeepsItsSpec(t *testing.T) {
	schema := func(name, subject, text string) meta.Object {
		spec := meta.KafkaSchemaSpec{Subject: subject, Schema: text}
		return &meta.KafkaSchema{Metadata: meta.ObjectMeta{Name: name}, Spec: spec}
	}
	present := map[identity]meta.Object{}
	for _, object := range []meta.Object{schema("blue.same", "same", "1"), schema("edited", "", "2")} {
		present[identityOf(object)] = object
	}
	saved := []meta.Object{schema("same", "", "1"), schema("edited", "", "1"), schema("lost", "", "1")}
	var out strings.Builder
	store := &recorder{}
	testutil.Must(t, (&Target{Out: &out}).apply(t.Context(), store, saved, present))
	const want = "warning: KafkaSchema \"edited\" differs from the backup, and keeps its present spec\n" +
		"created 1 resources in Kubernetes\n"
	if out.String() != want || !slices.Equal(store.writes, []string{"create lost"}) {
		t.Errorf("writes %q, and the output:\n%s", store.writes, &out)
	}
}
