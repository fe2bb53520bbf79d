package filestore

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"kaas/meta"
)

// strimzi is a topic as it stands in manifests for the Strimzi operator, with the
// config keys that are common there.
const strimzi = `apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaTopic
metadata:
  name: my-topic
  namespace: kafka
  labels:
    strimzi.io/cluster: my-cluster
  annotations:
    strimzi.io/pause-reconciliation: "false"
spec:
  topicName: My_Topic
  partitions: 3
  replicas: 3
  config:
    retention.ms: 7200000
    segment.bytes: 1073741824
    retention.bytes: -1
    cleanup.policy: compact,delete
    compression.type: producer
    min.insync.replicas: 2
    unclean.leader.election.enable: false
    max.message.bytes: "2097164"
    min.cleanable.dirty.ratio: 0.5
    message.timestamp.type: CreateTime
`

// Manifests for Strimzi are taken as they are, and keep their text.
func TestStrimziManifests(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, filepath.Join(dir, "topic.yaml"), strimzi)
	s := openStore(t, dir)
	startReconciler(t, s, nil)
	topic := awaitReason(t, s, "my-topic", "Reconciled")
	inForce, ok := topic.InForce()
	want := map[string]string{
		"retention.ms": "7200000", "segment.bytes": "1073741824", "retention.bytes": "-1", "cleanup.policy": "compact,delete",
		"compression.type": "producer", "min.insync.replicas": "2", "unclean.leader.election.enable": "false", "max.message.bytes": "2097164",
		"min.cleanable.dirty.ratio": "0.5", "message.timestamp.type": "CreateTime",
	}
	if !ok || inForce.Name != "My_Topic" || inForce.PartitionCount != 3 || !maps.Equal(inForce.Config, want) {
		t.Errorf("%v %+v", ok, inForce)
	}
	if c := meta.FindCondition(topic.Status.Conditions, ConditionFieldsKnown); c != nil {
		t.Errorf("%+v", c)
	}
	if text := read(t, filepath.Join(dir, "topic.yaml")); !strings.HasPrefix(text, strimzi+"status:\n") {
		t.Errorf("the text changed:\n%s", text)
	}
	if _, err := s.Patch(t.Context(), meta.KindTopic, "my-topic", []byte(`{"spec":{"config":{"retention.ms":9}}}`)); err != nil {
		t.Fatal(err)
	}
	if text := read(t, filepath.Join(dir, "topic.yaml")); !strings.HasPrefix(text, strings.Replace(strimzi, "7200000", "9", 1)) {
		t.Errorf("more than the value changed:\n%s", text)
	}
}

func TestWhichStrimziDocumentsAreRead(t *testing.T) {
	t.Parallel()
	const read, skipped, refused = "read", "skipped", "refused"
	for head, want := range map[string]string{
		"v1alpha1\nkind: KafkaTopic": read, "v1beta1\nkind: KafkaUser": read, "v1beta2\nkind: KafkaUser": read, "v1\nkind: KafkaTopic": read,
		"v1\nkind: Kafka": skipped, "v1\nkind: KafkaConnect": skipped, "v1\nkind: KafkaNodePool": skipped, "v1\nkind: KafkaBridge": skipped,
		"v1\nkind: KafkaBrokerConfig": skipped, "v1\nkind: KafkaList": skipped,
		"v1\nkind: ＫａｆｋａＴｏｐｉｃ": refused,
		"v9\nkind: KafkaTopic": refused, "v1\nkind: KafkaTopics": refused, "v1\nkind: KafkaUserList": refused,
	} {
		object, _, err := parseManifest("apiVersion: kafka.strimzi.io/" + head + "\nmetadata: {name: a}\n")
		if (object != nil) != (want == read) || (err != nil) != (want == refused) {
			t.Errorf("%q is not %s: %v, %v", head, want, object, err)
		}
	}
	_, _, err := parseManifest("apiVersion: v1\nkind: List\nitems:\n- {apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {name: a}}\n")
	if err == nil || !strings.Contains(err.Error(), "a List is not read") {
		t.Error(err)
	}
}

// What kubectl shows of a topic has the operator's status, with the id from another cluster.
func TestOperatorStatusIsIgnored(t *testing.T) {
	t.Parallel()
	id := meta.NewUUID().String()
	object, _, err := parseManifest(strimzi + "status:\n  topicId: " + id + "\n  topicName: My_Topic\n  observedGeneration: 7\n  conditions: [{type: NotReady, status: 'True'}]\n")
	if err != nil {
		t.Fatal(err)
	}
	if status := object.(*meta.KafkaTopic).Status; !status.TopicID.IsZero() || len(status.Conditions) > 0 {
		t.Errorf("%+v", status)
	}
}

// A slip of the pen stands in status for as long as it is there; the rest is in
// force.
func TestUnknownFieldIsACondition(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "a.yaml")
	write(t, file, manifestOf("a", "  partitons: 7\n  config: {retentionMs: 5}\n"))
	s := openStore(t, dir)
	startReconciler(t, s, nil)
	topic := awaitReason(t, s, "a", "Reconciled")
	condition := meta.FindCondition(topic.Status.Conditions, ConditionFieldsKnown)
	if condition == nil || condition.Status != "False" || condition.Reason != "UnknownField" || !strings.Contains(condition.Message, "partitons") {
		t.Fatalf("%+v", topic.Status.Conditions)
	}
	if topic.Status.Config["retention.ms"] != "5" || topic.Status.PartitionCount != 2 {
		t.Errorf("%+v", topic.Status)
	}
	eventually(t, "the condition is in the file", func() bool { return strings.Contains(read(t, file), "FieldsKnown") })
	write(t, file, strings.Replace(read(t, file), "partitons: 7", "partitions: 7", 1))
	// A write takes in what its user has done to the file.
	if _, err := s.Patch(t.Context(), meta.KindTopic, "a", []byte(`{"metadata":{"labels":{"x":"y"}}}`)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the condition is gone", func() bool {
		object, err := s.Get(t.Context(), meta.KindTopic, "a")
		if err != nil {
			t.Fatal(err)
		}
		now := object.(*meta.KafkaTopic)
		return meta.FindCondition(now.Status.Conditions, ConditionFieldsKnown) == nil && now.Status.PartitionCount == 7 && !strings.Contains(read(t, file), "FieldsKnown")
	})
}
