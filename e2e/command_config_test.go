//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestCommandConfigChangesResults(t *testing.T) {
	t.Parallel()
	b := startBrokerWithoutDisk(t, "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")
	with := func(properties ...string) commandLine {
		text := "bootstrap.servers=PLAINTEXT://" + b.Address + "\n" + strings.Join(properties, "\n")
		return commandLine{t, []string{"--command-config", secretFile(t, []byte(text))}}
	}
	with().ok("", "topics create ledger -p 1")
	with("acks=1", "compression.type=gzip").ok("kept\n", "produce ledger")
	with("max.request.size=600").fails(strings.Repeat("x", 700), "produce ledger", "larger than 600 bytes")
	client, ctx := b.Client(t, kgo.TransactionalID("aborted")), testContext(t)
	must(t, client.BeginTransaction())
	must(t, client.ProduceSync(ctx, &kgo.Record{Topic: "ledger", Value: []byte("aborted")}).FirstErr())
	must(t, client.EndTransaction(ctx, kgo.TryAbort))
	with().shows("topics describe ledger", " 0 3")

	const consume, earliest, both = "consume ledger --exit", "auto.offset.reset=earliest", "kept\naborted\n"
	with("isolation.level=read_committed", earliest).prints(consume, "kept\n")
	with("isolation.level=read_committed", earliest).prints(consume+" --read-committed=false", both)
	with("auto.offset.reset=by_duration:PT1H").prints(consume, both)
	with(earliest).prints(consume+" --offset 1", "aborted\n")
	const inGroup = consume + " --group g"
	with("group.id=g", earliest).prints(consume, both)
	with("group.id=g", earliest).prints(consume+" --grep aborted", "aborted\n")
	with(earliest, "enable.auto.commit=false").prints(inGroup, both)
	with(earliest, "enable.auto.commit=false").prints(inGroup+" --grep aborted", "aborted\n")
	with(earliest).fails("", inGroup+" --grep aborted", "leave out --group")
	with("auto.offset.reset=none").fails("", inGroup, "no valid offset for partition 0")
	with(earliest).prints(inGroup+" --count 1", "kept\n")
	with("auto.offset.reset=none").prints(inGroup, "aborted\n")

	with().ok("", "topics create spread -p 2")
	with("partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner").ok("a\nb\n", "produce spread --key same")
	with(earliest).prints("consume spread --exit --partition 1", "b\n")

	// The group has never committed in partition 1, whose record must not be skipped.
	var read kadm.Offsets
	read.AddOffset("spread", 0, 1, -1)
	must(t, kadm.NewClient(b.Client(t)).CommitAllOffsets(ctx, "half", read))
	with().prints("consume spread --exit --group half", "b\n")
}
