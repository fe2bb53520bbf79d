package loss

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"kaas/meta"
	"kaas/meta/config"
)

func values(settings []string) (map[string]any, map[string]string) {
	spec, status := map[string]any{}, map[string]string{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		spec[key], status[key] = value, value
	}
	return spec, status
}

func manifest(name string, settings ...string) *meta.KafkaTopic {
	t := meta.NewKafkaTopic(name)
	t.Spec.Config, _ = values(settings)
	return t
}

// running gives a topic a status with other settings than its spec.
func running(t *meta.KafkaTopic, inForce ...string) *meta.KafkaTopic {
	t.Status = meta.KafkaTopicStatus{TopicID: meta.UUID{1}, TopicName: t.KafkaName(), PartitionCount: 1}
	_, t.Status.Config = values(inForce)
	return t
}

func brokerConfig(id *int32, settings ...string) *meta.KafkaBrokerConfig {
	c := meta.NewKafkaBrokerConfig(id)
	c.Spec.Config, _ = values(settings)
	return c
}

func edited[T any](object T, edit func(T)) T {
	edit(object)
	return object
}

func lines(losses []Loss) (out []string) {
	for _, l := range losses {
		out = append(out, fmt.Sprintf("%s %s: %s", l.Name, l.Topic, l.Reason))
	}
	return out
}

func TestFind(t *testing.T) {
	type set = []meta.Object
	a := func(settings ...string) set { return set{manifest("a", settings...)} }
	withAll := func(s set, settings ...string) set { return append(s, brokerConfig(nil, settings...)) }
	one := new(int32(1))
	const compact, week = "cleanup.policy=compact", "retention.ms=604800000"
	const unknownMs = "log.retention.ms=" + unknownValue
	refused := running(manifest("a", "retention.ms=1"), week)
	unresolved := edited(running(manifest("a"), "retention.ms=-1"), func(t *meta.KafkaTopic) {
		t.Spec.Unresolved = []string{"spec.confg"}
	})
	neverAccepted := edited(brokerConfig(nil, "log.retention.ms=x"), func(c *meta.KafkaBrokerConfig) {
		c.Status.Conditions = []meta.Condition{{Type: meta.ConditionReady, Status: "False", Reason: "InvalidConfig"}}
	})
	renamed := edited(manifest("b"), func(t *meta.KafkaTopic) { t.Spec.TopicName = "a" })

	for _, c := range []struct {
		name          string
		before, after set
		defaults      []string
		want          []string
	}{
		{"a new topic", nil, a("retention.ms=1"), nil, nil},
		{"a removed topic", a(), nil, nil, []string{"a a: the topic is deleted"}},
		{"an internal topic", set{manifest(meta.ConsumerOffsetsTopic)}, nil, nil, nil},
		{"a renamed resource", a(), set{renamed}, nil, nil},
		{"a renamed resource in Kubernetes",
			set{edited(manifest("a"), func(t *meta.KafkaTopic) { t.Metadata.Namespace = "n" })}, set{renamed}, nil,
			[]string{"a a: in Kubernetes, the topic is deleted with its resource, and b starts empty"}},
		{"a rival that takes over", append(a("retention.ms=-1"), renamed), set{renamed}, nil,
			[]string{"b a: retention.ms falls from unlimited to 7 days"}},
		{"another id", set{running(manifest("a"))}, set{edited(manifest("a"), func(t *meta.KafkaTopic) {
			t.Metadata.Annotations = map[string]string{meta.TopicIDAnnotation: meta.UUID{2}.String()}
		})}, nil, []string{"a a: in Kubernetes, the annotation kaas.io/topic-id replaces the topic with another"}},
		{"shorter", a(), a("retentionMs=604"), nil, []string{"a a: retention.ms falls from 7 days to 604 ms"}},
		{"a little shorter", a(), a("retention.ms=604799999"), nil,
			[]string{"a a: retention.ms falls from 7 days to 7.0 days (604799999 ms)"}},
		{"longer", a(), a("retention.ms=-1"), nil, nil},
		{"the default spelt out", a(), a(week), nil, nil},
		{"smaller", a("retention.bytes=-5"), a("retention.bytes=1073741824"), nil,
			[]string{"a a: retention.bytes falls from unlimited to 1 GiB"}},
		{"a removed override", a(week), a(), []string{"log.retention.hours=1"},
			[]string{"a a: retention.ms falls from 7 days to 1 hour"}},
		{"minutes win over hours", a(week), a(), []string{"log.retention.hours=1", "log.retention.minutes=-1"}, nil},
		{"retention of a compacted topic", a(compact), a(compact, "retention.ms=1"), nil, nil},
		{"compaction keys without compaction", a(), a("delete.retention.ms=1"), nil, nil},
		{"local retention", a(), a("local.retention.ms=1", "segment.ms=1"), nil, nil},
		{"gaining delete", a(compact), a(), nil,
			[]string{"a a: cleanup.policy gains delete, so retention.ms of 7 days applies"}},
		{"gaining delete without limits", a(compact), a("cleanup.policy=compact,delete", "retention.ms=-1"), nil, nil},
		{"gaining compact", a(), a(compact), nil,
			[]string{"a a: cleanup.policy gains compact, so only the latest record of each key stays"}},
		{"earlier compaction", a(compact, "min.compaction.lag.ms=60000"), a(compact, "delete.retention.ms=2000"), nil,
			[]string{"a a: delete.retention.ms falls from 1 day to 2 seconds", "a a: min.compaction.lag.ms falls from 1 minute to 0 ms"}},
		{"tiering off", a("remote.storage.enable=true"),
			a("remote.storage.enable=false", "remote.log.delete.on.disable=true"), nil,
			[]string{"a a: tiering is turned off, which deletes the records that are only in the bucket"}},
		{"tiering that was never on", a(), a("remote.storage.enable=false", "remote.log.delete.on.disable=true"), nil, nil},
		{"an invalid spec", a("retention.ms=-1"), a("retention.ms=soon"), nil, nil},
		{"a key of a newer broker", a(), a("retention.ms=1", "new.key=1"), nil,
			[]string{"a a: retention.ms falls from 7 days to 1 ms"}},
		{"a refused spec that stays", set{refused}, set{refused.Copy()}, nil, nil},
		{"what is in force counts", set{refused}, a("retention.ms=2"), nil,
			[]string{"a a: retention.ms falls from 7 days to 2 ms"}},
		{"a corrected spec", set{unresolved}, a(), nil,
			[]string{"a a: a refused spec no longer keeps retention off, so retention.ms of 7 days applies"}},
		{"a corrected default", append(a(week), neverAccepted), withAll(a(week)), nil,
			[]string{"all-brokers a: a refused spec no longer keeps retention off, so retention.ms of 7 days applies"}},
		{"shorter during a pause", append(a(), neverAccepted), append(a("retention.ms=1"), neverAccepted), nil,
			[]string{"a a: retention.ms falls from 7 days to 1 ms"}},
		{"a lower default", a(), withAll(a(), "log.retention.ms=1000"), nil,
			[]string{"all-brokers a: retention.ms falls from 7 days to 1 second"}},
		{"a lower default below an override", a(week), withAll(a(week), "log.retention.ms=1"), nil, nil},
		{"a pruned default", withAll(a(), "log.retention.ms=-1"), a(), nil,
			[]string{"all-brokers a: retention.ms falls from unlimited to 7 days"}},
		{"an override that moves to the default", a("retention.ms=-1"), withAll(a(), "log.retention.ms=-1"), nil, nil},
		{"one broker's default", a(), append(a(), brokerConfig(one, "log.retention.ms=1")), nil,
			[]string{"broker-1 a: retention.ms falls from 7 days to 1 ms"}},
		{"a default below that of the only broker", append(a(), brokerConfig(one, "log.retention.ms=-1")),
			append(withAll(a(), "log.retention.ms=1"), brokerConfig(one, "log.retention.ms=-1")),
			[]string{entryBrokers + "=1"}, nil},
		{"hidden topics", nil, withAll(nil, "log.retention.ms=1"), nil,
			[]string{"all-brokers : for topics that are not listed here, retention.ms falls from 7 days to 1 ms"}},
		{"an unknown default that stays", a(), a("retention.bytes=-1"), []string{unknownMs}, nil},
		{"to an unknown default", a(week), a(), []string{unknownMs},
			[]string{"a a: retention.ms may fall, from 7 days to an unknown default"}},
		{"from an unknown default", a(), a(week), []string{unknownMs, "log.cleanup.policy=" + unknownValue},
			[]string{"a a: retention.ms may fall, from an unknown default to 7 days"}},
	} {
		_, defaults := values(append(c.defaults, entryTopics+"=a"))
		if got := lines(Find(c.before, c.after, defaults)); !slices.Equal(got, c.want) {
			t.Errorf("%s:\n got %q\nwant %q", c.name, got, c.want)
		}
		if got := Find(c.before, c.before, defaults); len(got) > 0 {
			t.Errorf("%s: without a change: %q", c.name, lines(got))
		}
	}
}

func TestFindOffline(t *testing.T) {
	broker, _, err := config.LoadBroker(nil, nil, []string{"log.retention.hours=48"})
	if err != nil {
		t.Fatal(err)
	}
	got := lines(Find(nil, []meta.Object{brokerConfig(nil, "log.retention.ms=1")}, DefaultsOf(broker)))
	want := []string{"all-brokers : for topics that are not listed here, retention.ms falls from 2 days to 1 ms"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

// A new key that governs deletion needs a rule, or a reason why it needs none.
func TestEveryCleanupKeyIsJudged(t *testing.T) {
	harmless := []string{"local.retention.ms", "local.retention.bytes", "max.compaction.lag.ms"}
	judged := slices.Concat(topicKeys, harmless)
	for _, key := range config.TopicKeys() {
		if meta.IsCleanupKey(key.Name) && !slices.Contains(judged, key.Name) {
			t.Errorf("no rule for the topic key %s", key.Name)
		}
	}
	for _, key := range config.BrokerKeys() {
		inherited := slices.ContainsFunc(judged, func(name string) bool { return strings.HasSuffix(key.Name, name) })
		if key.Changeable() && meta.IsCleanupKey(key.Name) && !inherited {
			t.Errorf("no rule for the broker key %s", key.Name)
		}
	}
}
