//go:build compat

package compat

import (
	"context"
	"net"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/process"
	"kaas/internal/testkit/testutil"
)

// broker is a process that serves the directory "data" below dir.
type broker struct {
	t           *testing.T
	ctx         context.Context
	command     *exec.Cmd
	log         process.Tail
	plain, sasl string
	requests    *kgo.Client // for the requests that admin lacks
	admin       *kadm.Client
}

func startBroker(t *testing.T, binary, dir string, flags ...string) *broker {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	b := &broker{t: t, ctx: ctx, plain: value(process.FreeAddress())(t), sasl: value(process.FreeAddress())(t)}
	settings := overrides(
		"log.dirs=data", "http.address=", "listeners=PLAINTEXT://"+b.plain+",SASL_PLAINTEXT://"+b.sasl,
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
	)
	b.command = exec.Command(binary, slices.Concat([]string{"broker"}, settings, flags)...)
	b.command.Dir, b.command.Stderr = dir, &b.log
	b.command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	testutil.Must(t, b.command.Start())
	t.Cleanup(func() {
		if b.command.ProcessState == nil {
			b.stop(syscall.SIGKILL)
		}
		if t.Failed() {
			t.Logf("the broker's log:\n%s", &b.log)
		}
	})
	for _, address := range []string{b.plain, b.sasl} {
		testutil.Eventually(t, func() error {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				return err
			}
			return conn.Close()
		})
	}
	b.requests = b.client()
	b.admin = kadm.NewClient(b.requests)
	return b
}

func overrides(settings ...string) (flags []string) {
	for _, setting := range settings {
		flags = append(flags, "--override", setting)
	}
	return flags
}

func (b *broker) stop(signal syscall.Signal) {
	b.t.Helper()
	testutil.Must(b.t, b.command.Process.Signal(signal))
	if err := b.command.Wait(); err != nil && signal != syscall.SIGKILL {
		b.t.Errorf("the broker stopped with %v", err)
	}
}

// trash runs kaas trash on the broker's directory.
func (b *broker) trash(arguments ...string) string {
	b.t.Helper()
	return run(b.t, b.command.Dir, b.command.Path, append([]string{"trash", "--override", "log.dirs=data"}, arguments...)...)
}

func (b *broker) client(options ...kgo.Opt) *kgo.Client {
	b.t.Helper()
	defaults := []kgo.Opt{
		kgo.SeedBrokers(b.plain), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(10 * time.Millisecond),
		kgo.FetchMaxWait(50 * time.Millisecond), kgo.ProducerLinger(0), kgo.WithContext(b.ctx),
	}
	client := value(kgo.NewClient(append(defaults, options...)...))(b.t)
	b.t.Cleanup(client.Close)
	return client
}

// value turns a call's error into a failure: value(f())(t).
func value[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		testutil.Must(t, err)
		return v
	}
}
