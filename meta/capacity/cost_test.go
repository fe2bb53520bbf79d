package capacity

import (
	"encoding/json"
	"fmt"
	"testing"

	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func TestDocumentedSizesFit(t *testing.T) {
	const name = "payments-service-00000"
	topic := meta.NewKafkaTopic(name)
	topic.Spec.Config = map[string]any{"retention.ms": json.Number("86400000"), "cleanup.policy": "delete"}
	user := &meta.KafkaUser{}
	testutil.Must(t, json.Unmarshal(fmt.Appendf(nil, `{
		"metadata": {"name": %[1]q, "annotations": {"kaas.io/created-by": "broker"}},
		"spec": {
			"authentication": {"type": "scram-sha-512", "scram": {
				"iterations": 4096, "salt": "%32[1]s", "storedKey": "%88[1]s", "serverKey": "%88[1]s"}},
			"authorization": {"type": "simple", "acls": [
				{"resource": {"type": "topic", "name": %[1]q}, "operations": ["Read", "Write"]},
				{"resource": {"type": "group", "name": %[1]q}, "operations": ["Read"]}]}}}`, name), user))
	check := func(what string, limitBytes, bytes int64) {
		bytes += 3 * OfTopic(topic, 50).bytes // the internal topics
		if shareBytes := budget.New(limitBytes).Resources.PlannedBytes(); bytes > shareBytes {
			t.Errorf("%s need %d bytes, and the share has %d", what, bytes, shareBytes)
		}
	}
	check("10,000 partitions", 256<<20, 100*OfTopic(topic, 100).bytes)
	check("10,000 topics and users", 1<<30, 10_000*(OfTopic(topic, 1).bytes+Of(user).bytes))

	// In Kubernetes resources have labels, and the keys are in Secrets.
	topic.Metadata.Labels = map[string]string{"kaas.io/cluster": "many", "team": "payments"}
	user.Metadata = topic.Metadata
	delete(user.Spec.Authentication, "scram")
	check("10,000 of each in Kubernetes", 1<<30, 10_000*(OfTopic(topic, 1).bytes+Of(user).bytes))
}
