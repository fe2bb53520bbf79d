//go:build compat

package compat

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// instance is one run of a release's or the current broker, with the clients that write and check
// its data. It serves the directory "data" below its Dir.
type instance struct {
	*harness.Broker
	t        *testing.T
	ctx      context.Context
	requests *kgo.Client // for the requests that admin lacks
	admin    *kadm.Client
}

func startBroker(t *testing.T, binary, dir string, flags ...string) *instance {
	t.Helper()
	return newBroker(t, binary, dir, flags...).start()
}

// newBroker returns a broker that is not started yet.
func newBroker(t *testing.T, binary, dir string, flags ...string) *instance {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	settings := []string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2", "group.initial.rebalance.delay.ms=0",
		// The test data ages, and nothing in it may expire.
		"log.retention.ms=-1", "offsets.retention.minutes=100000000", "topic.trash.retention.ms=-1", "log.cleaner.backoff.ms=50",
		// Nor may the members that send no heartbeats, and their locks.
		"group.share.session.timeout.ms=600000", "group.share.max.session.timeout.ms=600000",
		"group.streams.session.timeout.ms=600000", "group.streams.max.session.timeout.ms=600000",
		"group.share.record.lock.duration.ms=600000", "group.share.max.record.lock.duration.ms=600000",
		"group.streams.initial.rebalance.delay.ms=0", "group.streams.assignment.interval.ms=0",
		"group.share.assignment.interval.ms=0", "share.coordinator.state.topic.num.partitions=2",
		// The share state then ends with a snapshot that has batches, and with updates of it.
		"share.coordinator.snapshot.update.records.per.snapshot=4",
	}
	b := &instance{t: t, ctx: ctx}
	b.Broker = harness.NewBroker(t, harness.Options{
		Binary:   binary,
		Dir:      dir,
		LogDir:   "data",
		SASL:     true,
		Settings: settings,
		Flags:    flags,
		Probe:    (*harness.Broker).Listens,
	})
	return b
}

func (b *instance) start() *instance {
	b.t.Helper()
	b.Start()
	b.requests = b.client()
	b.admin = kadm.NewClient(b.requests)
	return b
}

// mustRefuse starts the broker, and expects it to fail with all these texts.
func (b *instance) mustRefuse(reasons ...string) {
	b.t.Helper()
	b.Launch()
	code := b.AwaitExit()
	for _, reason := range reasons {
		if code <= 0 || !strings.Contains(b.LatestLog(), reason) {
			b.t.Errorf("the start ended with %d, want a refusal with %q", code, reason)
		}
	}
}

// stop ends the broker with SIGKILL, or cleanly with SIGTERM.
func (b *instance) stop(signal syscall.Signal) {
	b.t.Helper()
	if signal == syscall.SIGKILL {
		b.Kill()
	} else {
		b.StopCleanly()
	}
}

// trash runs kaas trash on the broker's directory.
func (b *instance) trash(arguments ...string) string {
	b.t.Helper()
	return run(b.t, b.Dir, b.Binary, append([]string{"trash", "--override", "log.dirs=data"}, arguments...)...)
}

func (b *instance) client(options ...kgo.Opt) *kgo.Client {
	b.t.Helper()
	defaults := []kgo.Opt{
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(10 * time.Millisecond),
		kgo.FetchMaxWait(50 * time.Millisecond), kgo.ProducerLinger(0), kgo.WithContext(b.ctx),
	}
	return b.Client(b.t, append(defaults, options...)...)
}

// value turns a call's error into a failure: value(f())(t).
func value[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		testutil.Must(t, err)
		return v
	}
}
