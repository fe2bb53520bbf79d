package kube_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kaas/meta"
	"kaas/meta/config"
)

func wantDeletionOff(t *testing.T, topic *meta.KafkaTopic) {
	t.Helper()
	inForce, served := topic.InForce()
	parsed, err := config.ParseTopic(nil, inForce.Config)
	if err != nil || !served || parsed.RetentionMs != -1 || parsed.RetentionBytes != -1 || parsed.MinCompactionLagMs != 1<<63-1 {
		t.Fatalf("served %v, config %v, %v", served, inForce.Config, err)
	}
}

func TestMisspeltConfigDeletesNothing(t *testing.T) {
	t.Parallel()
	const misspelt = "  partitions: 3\n  confg: {retention.ms: -1}\n"
	id := meta.NewUUID()
	for name, c := range map[string]struct{ before, status, kept string }{
		"new":     {},
		"running": {before: "  partitions: 3\n  config: {retention.ms: 5, segment.ms: 7}\n", kept: "7"},
		// An earlier version ignored the field and served the topic with the defaults.
		"upgraded": {status: fmt.Sprintf("status: {topicId: %q, topicName: a, partitionCount: 3, observedGeneration: 1}\n", id)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			s := openStore(t, dir)
			startReconciler(t, s, nil)
			edit := func(spec, reason string) *meta.KafkaTopic {
				write(t, filepath.Join(dir, "a.yaml"), manifestOf("a", spec))
				look(s, time.Minute)
				return awaitReason(t, s, "a", reason)
			}
			if c.before != "" {
				edit(c.before, "Reconciled")
			}
			topic := edit(misspelt+c.status, "UnresolvedField")
			wantDeletionOff(t, topic)
			message := meta.FindCondition(topic.Status.Conditions, meta.ConditionReady).Message
			if !strings.Contains(message, `"spec.confg" (did you mean "config"?)`) || topic.Status.PartitionCount != 3 ||
				topic.Status.Config["segment.ms"] != c.kept || c.status != "" && topic.Status.TopicID != id {
				t.Errorf("%+v", topic.Status)
			}
			// A correction that is refused for another reason does not turn deletion on.
			wantDeletionOff(t, edit("  config: {bad: 1}\n", "InvalidConfig"))
			if fixed := edit("  config: {retention.ms: 9}\n", "Reconciled"); fmt.Sprint(fixed.Status.Config) != "map[retention.ms:9]" || fixed.Status.TopicID != topic.Status.TopicID {
				t.Errorf("%+v", fixed.Status)
			}
		})
	}
}

func TestMisspeltBrokerConfigDeletesNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, filepath.Join(dir, "all.yaml"), brokerConfigManifest("all", "  confg: {log.retention.ms: -1}\n"))
	s := openStore(t, dir)
	applied, r := startBrokerConfig(t, s)
	defer r.Close()
	if now := applied.load(); !strings.Contains(now, "log.retention.bytes:-1 log.retention.ms:-1") || !strings.Contains(now, "log.cleaner.min.compaction.lag.ms:9223372036854775807") {
		t.Fatal(now)
	}
	write(t, filepath.Join(dir, "all.yaml"), brokerConfigManifest("all", "  config: {log.retention.ms: 5}\n"))
	look(s, time.Minute)
	eventually(t, "the correction is in force", func() bool { return applied.load() == "map[log.retention.ms:5] map[]" })
}

func TestShortPasswordReference(t *testing.T) {
	t.Parallel()
	h := newUserHarness(t)
	h.file("a.yaml", userManifest("a", "{authentication: {type: scram-sha-512, password: {name: shared, key: key}}}"))
	h.await("a", "waiting", is("SecretNotFound"))
	h.file("s.yaml", secretManifest("shared", "first"))
	if user := h.await("a", "ready", is("Reconciled")); !accepts(user, "first") {
		t.Errorf("%+v", user)
	}
	h.file("b.yaml", userManifest("b", "{authentication: {type: scram-sha-512}, authorizaton: {}}"))
	if user := h.await("b", "refused", is("UnresolvedField")); hasKeys(user) {
		t.Errorf("%+v", user)
	}
}
