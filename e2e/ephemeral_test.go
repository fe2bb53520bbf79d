//go:build e2e

package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/process"
	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

func needStandaloneKaas(t *testing.T) {
	if targetIsKafka() || clusterMode() {
		t.Skip("only a standalone kaas can be ephemeral")
	}
}

func TestPytestFixtureOfTheGuide(t *testing.T) {
	t.Parallel()
	needStandaloneKaas(t)
	dir, temporary := t.TempDir(), t.TempDir()
	must(t, os.Symlink(os.Getenv("KAAS_BIN"), filepath.Join(dir, "kaas")))
	fixture := testutil.CodeBlock(t, fromRoot(t, "docs/in-tests.md"), "python")
	example := filepath.Join(dir, "test_guide.py")
	must(t, os.WriteFile(example, []byte(fixture), 0o644))
	output := run(t, nil, "env", "PATH="+dir, "TMPDIR="+temporary,
		installedClients(t)+"/venv/bin/python", "-m", "pytest", "--basetemp", filepath.Join(dir, "pytest"), example)
	mustContain(t, output, "1 passed")
	if left, err := os.ReadDir(temporary); err != nil || len(left) > 0 {
		t.Errorf("the broker has left %v, %v", left, err)
	}
}

var syncCall = regexp.MustCompile(`(?m)^.*\b(f(data)?sync|sync(fs|_file_range)?|msync)\(.*$|^.*(RWF_D?SYNC|O_D?SYNC|O_DIRECT\b).*$`)

// The normal broker shows that the trace would have the calls.
func TestEphemeralBrokerServesAdminRequestsWithoutASync(t *testing.T) {
	t.Parallel()
	needStandaloneKaas(t)
	strace := needProgram(t, "strace", "apt-get install strace")
	for ephemeral, flags := range map[bool][]string{
		true:  {"--ephemeral"},
		false: {"--override=admin.compatibility=kafka", "--override=group.initial.rebalance.delay.ms=0"},
	} {
		dir, address := t.TempDir(), freeAddress(t)
		trace := filepath.Join(dir, "trace")
		// With -D the broker, and not strace, is the child that gets the signals.
		p, err := process.Start(dir, strace, append([]string{"-D", "-f", "-o", trace,
			"-e", "trace=fsync,fdatasync,sync,syncfs,sync_file_range,msync,pwritev2,openat,exit_group",
			os.Getenv("KAAS_BIN"), "broker", "--override=listeners=PLAINTEXT://" + address,
			"--override=http.address=", "--override=log.dirs=data",
			"--override=offsets.topic.num.partitions=1", "--override=transaction.state.log.num.partitions=1",
		}, flags...)...)
		must(t, err)
		t.Cleanup(p.Kill)
		eventually(t, readyTimeout, func() error { return harness.Ping(address) })
		useEveryStore(t, harness.BrokerAt(t, address))
		if code := p.Stop(); code != 0 {
			t.Fatalf("the broker ended with status %d:\n%s", code, p.Said)
		}
		var calls []byte
		process.Eventually(t, "the trace is complete", func() bool {
			calls, err = os.ReadFile(trace)
			return err == nil && strings.Contains(string(calls), "exit_group")
		})
		if syncs := syncCall.FindAll(calls, 10); (len(syncs) == 0) != ephemeral {
			t.Errorf("with %v, the first syncs are %q", flags, syncs)
		}
	}
}

// useEveryStore writes records, a transaction, offsets topics, configuration and a user, and deletes some.
func useEveryStore(t *testing.T, b *harness.Broker) {
	ctx, admin := testContext(t), b.Admin(t)
	b.CreateTopic(t, "orders", 1, map[string]*string{"flush.messages": ptr("1")})
	client := b.Client(t, kgo.TransactionalID("shop"), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
	must(t, client.BeginTransaction())
	must(t, client.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr())
	must(t, client.EndTransaction(ctx, kgo.TryCommit))
	must(t, client.PollFetches(ctx).Err())
	client.Close()
	offsets := kadm.Offsets{}
	offsets.AddOffset("orders", 0, 1, -1)
	must(t, admin.CommitAllOffsets(ctx, "audit", offsets))

	grown, err := admin.CreatePartitions(ctx, 1, "orders")
	must(t, err)
	must(t, grown.Error())
	altered, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "log.retention.ms", Value: ptr("60000")}})
	must(t, err)
	must(t, altered[0].Err)
	password := kadm.UpsertSCRAM{User: "ann", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "secret"}
	users, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{password})
	must(t, err)
	must(t, users.Error())
	trimmed, err := admin.DeleteRecords(ctx, offsets)
	must(t, err)
	must(t, trimmed.Error())
	_, err = admin.DeleteTopic(ctx, "orders")
	must(t, err)
}
