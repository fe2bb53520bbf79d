package config

import (
	"strings"
	"testing"
	"time"
)

func settingsOf(text string) map[string]string {
	values := map[string]string{}
	for setting := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(setting, "=")
		values[key] = value
	}
	return values
}

func checkRefusal(t *testing.T, settings string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%s: got %v, want %q", settings, err, want)
	}
}

func TestValuesOfShareAndStreamsGroups(t *testing.T) {
	t.Parallel()
	b, _, err := LoadBroker(nil, nil, []string{"group.share.min.session.timeout.ms=1", "group.streams.min.session.timeout.ms=1"})
	if err != nil {
		t.Fatal(err)
	}
	for settings, want := range map[string]string{
		"share.record.lock.duration.ms=15000 share.delivery.count.limit=10 share.partition.max.record.locks=100": "",
		"share.auto.offset.reset=by_duration:P1DT1.5S share.isolation.level=read_committed":                      "",
		"streams.num.standby.replicas=2 streams.assignor.name=sticky streams.rack.aware.assignment.tags=a,b":     "",

		"share.record.lock.duration.ms=14999":       "in the range 15000 to 60000 inclusive.",
		"share.delivery.count.limit=11":             "in the range 2 to 10 inclusive.",
		"share.partition.max.record.locks=4001":     "in the range 100 to 4000 inclusive.",
		"share.session.timeout.ms=5000":             "must be greater than share.heartbeat.interval.ms",
		"share.auto.offset.reset=none":              "earliest, latest",
		"share.auto.offset.reset=by_duration:-PT1S": "earliest, latest",
		"share.isolation.level=READ_COMMITTED":      "one of read_committed",
		"streams.session.timeout.ms=5000":           "must be greater than streams.heartbeat.interval.ms",
		"streams.num.standby.replicas=3":            "less than or equal to 2",
		"streams.task.offset.interval.ms=1":         "greater than or equal to 15000",
		"streams.assignor.name=other":               "not a registered task assignor",
		"streams.rack.aware.assignment.tags=a,b,a":  "duplicate tag keys",
		"streams.rack.aware.assignment.tags=a,":     "empty tag key",
		"errors.deadletterqueue.topic.name=__dlq":   "must not start with '__'",
	} {
		checkRefusal(t, settings, GroupKeys.Check(b, settingsOf(settings)), want)
	}
}

func TestBrokerValuesLieWithinTheirBounds(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]string{
		"group.share.heartbeat.interval.ms=100 group.share.min.heartbeat.interval.ms=100": "",
		"group.streams.session.timeout.ms=5000 group.streams.min.session.timeout.ms=1":    "less than group.streams.session.timeout.ms, 5000",

		"group.share.heartbeat.interval.ms=100":     "at least group.share.min.heartbeat.interval.ms, 5000",
		"group.share.record.lock.duration.ms=60001": "at most group.share.max.record.lock.duration.ms, 60000",
		"group.share.max.share.sessions=199":        "at least group.share.max.size, 200",
		"group.share.assignors=com.example.Mine":    "Java plug-ins",
		"group.streams.num.standby.replicas=3":      "at most group.streams.max.standby.replicas, 2",
	} {
		_, _, err := LoadBroker(nil, nil, strings.Fields(settings))
		checkRefusal(t, settings, err, want)
	}
}

func TestShareDelivery(t *testing.T) {
	t.Parallel()
	b := DefaultBroker()
	want := ShareDelivery{RecordLockDurationMs: 30000, DeliveryCountLimit: 5, PartitionMaxRecordLocks: 2000, RenewEnable: true}
	if got := b.ShareDelivery(nil); got != want {
		t.Errorf("defaults: %+v", got)
	}
	got := b.ShareDelivery(settingsOf(`share.record.lock.duration.ms=1000 share.delivery.count.limit=25 share.partition.max.record.locks=300
		share.auto.offset.reset=by_duration:PT2H share.isolation.level=read_committed share.renew.acknowledge.enable=FALSE
		errors.deadletterqueue.topic.name=dlq.a errors.deadletterqueue.copy.record.enable=true`))
	want = ShareDelivery{RecordLockDurationMs: 15000, DeliveryCountLimit: 10, PartitionMaxRecordLocks: 300, ReadCommitted: true,
		OffsetReset: OffsetReset{ByDuration: true, Age: 2 * time.Hour}, DeadLetterTopic: "dlq.a", DeadLetterCopyRecord: true}
	if got != want {
		t.Errorf("overrides: %+v", got)
	}
	if err := b.SetDynamic(settingsOf("errors.deadletterqueue.topic.name.prefix= errors.deadletterqueue.auto.create.topics.enable=true"), nil); err != nil {
		t.Fatal(err)
	}
	if prefix, create := b.CurrentDeadLetterTopics(); prefix != "" || !create {
		t.Errorf("dead-letter topics: %q, %v", prefix, create)
	}
}
