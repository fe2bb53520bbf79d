//go:build kubernetes

package kubernetes

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/process"
	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/testutil"
)

// extraBroker is a further broker on the volume of a deployment, with its own way to the API server.
type extraBroker struct {
	*process.Process
	d       *deployment
	nodeID  int32
	address string
	proxy   *kubeenv.Proxy
	session time.Duration // broker.session.timeout.ms
}

func (d *deployment) addBroker(nodeID int32, session time.Duration) *extraBroker {
	d.t.Helper()
	address, err := process.FreeAddress()
	must(d.t, err)
	b := &extraBroker{d: d, nodeID: nodeID, address: address, proxy: d.proxy(d.release.Broker), session: session}
	b.start()
	return b
}

func (b *extraBroker) start() {
	d := b.d
	d.t.Helper()
	p := d.spawn("broker", b.proxy.Kubeconfig, "--override", fmt.Sprint("node.id=", b.nodeID), "--override", "listeners=PLAINTEXT://"+b.address,
		"--override", sessionSetting(b.session))
	b.Process = p
	d.t.Cleanup(func() {
		if log := p.Said.String(); d.t.Failed() {
			d.t.Logf("the end of the log of broker %d:\n%s", b.nodeID, log[max(0, len(log)-6<<10):])
		}
	})
}

func sessionSetting(session time.Duration) string {
	return fmt.Sprint("broker.session.timeout.ms=", session.Milliseconds())
}

// awaitSpread waits until this many brokers lead the partitions of a topic.
func (d *deployment) awaitSpread(topic string, brokers int) {
	d.t.Helper()
	d.await(fmt.Sprint(brokers, " brokers lead ", topic), func() error {
		detail, err := d.topic(topic)
		leaders := map[int32]bool{}
		for _, p := range detail.Partitions {
			leaders[p.Leader], err = true, cmp.Or(err, p.Err)
		}
		return cmp.Or(err, expect("leaders", len(leaders), brokers))
	})
}

// readers are groups in all three partitions of __consumer_offsets.
var readers = []string{"a", "b", "c"}

func (d *deployment) commitAsReaders(topic string) {
	d.t.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, At: 1, LeaderEpoch: -1})
	for _, group := range readers {
		must(d.t, d.admin.CommitAllOffsets(d.context(), group, offsets))
	}
}

// checkReaders does not wait: a topic is served only when its offsets are right.
func (d *deployment) checkReaders(topic string, want int) {
	d.t.Helper()
	for _, group := range readers {
		var offsets kadm.OffsetResponses
		d.await("group "+group+" has a coordinator", func() (err error) {
			if offsets, err = d.admin.FetchOffsets(d.context(), group); errors.Is(err, kerr.GroupIDNotFound) {
				return nil
			}
			return err
		})
		must(d.t, expect("the number of offsets of group "+group+" for "+topic, len(offsets[topic]), want))
	}
}

func TestRemovalsOnThreeBrokers(t *testing.T) {
	testutil.Nightly(t, "repeats the removals of one broker")
	t.Parallel()
	// Only the victim may fail over. A broker that is starved for a whole session cannot be told from a dead
	// one: it rightly loses its partitions and restarts, which fails the requests below that are sent once.
	// The package brokers tests failovers with the default session.
	d := newCluster(t).deploy(sessionSetting(patience))
	victim, _ := d.addBroker(11, 15*time.Second), d.addBroker(12, patience)
	d.awaitTopic("__consumer_offsets", 3)
	d.await("three brokers run", func() error {
		brokers, err := d.admin.ListBrokers(d.context())
		return cmp.Or(err, expect("brokers", len(brokers), 3))
	})
	var spread kadm.AlterPartitionAssignmentsReq
	brokers, err := d.admin.ListBrokers(d.context())
	must(t, err)
	topics := []string{"__consumer_offsets", "deleted", "trashed", "replaced", "purged"}
	loads := map[string]*load{}
	for _, topic := range topics {
		if topic != topics[0] {
			loads[topic] = d.filledTopic(topic)
			d.commitAsReaders(topic)
		}
		for partition, nodeID := range brokers.NodeIDs() {
			spread.Assign(topic, int32(partition), []int32{nodeID})
		}
	}
	moved, err := d.admin.AlterPartitionAssignments(d.context(), spread)
	must(t, cmp.Or(err, moved.Error()))
	for _, topic := range topics {
		d.awaitSpread(topic, 3)
	}

	trashed := loads["trashed"]
	producer := d.client(kgo.TransactionalID("open"), kgo.TransactionTimeout(patience), kgo.DefaultProduceTopic("trashed"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	must(t, producer.BeginTransaction())
	records, err := trashed.send(d.context(), producer, "open")
	must(t, cmp.Or(err, trashed.remember(records)))

	// The victim has a partition of each topic and a coordinator. It dies without having seen any removal.
	victim.Kill()
	_, err = d.admin.DeleteTopic(d.context(), "deleted")
	must(t, err)
	d.kubectl("delete", "kafkatopic", "trashed", "replaced", "purged")
	d.apply(topicManifest("replaced", loadPartitions))
	for _, topic := range topics[2:] {
		d.awaitTrashed(topic, loads[topic].id)
	}
	d.awaitTopic("replaced", loadPartitions)
	d.checkReaders("replaced", 0)
	d.await("the trash has the offsets of all coordinators", func() error {
		list := d.kaas("trash", "list")
		row := strings.Fields(list[strings.Index(list, "\ntrashed "):])
		return expect("offsets in the trash", row[4], fmt.Sprint(len(readers)+len(loads["trashed"].committed)))
	})
	must(t, producer.EndTransaction(d.context(), kgo.TryCommit)) // one of its partitions has no live holder
	d.kaas("trash", "purge", "purged")
	loads["trashed"].restore()
	d.checkReaders("trashed", 1)

	// It comes back with its old cache, and cannot reach the API server at first.
	victim.proxy.Cut()
	victim.start()
	d.await("the victim answers", func() error { return d.client(kgo.SeedBrokers(victim.address)).Ping(d.context()) })
	victim.proxy.Resume()
	d.awaitTopic("trashed", loadPartitions)
	d.awaitTopic("replaced", loadPartitions)
	loads["replaced"].restore("--replace")
	d.checkReaders("replaced", 1)

	d.kaas("trash", "purge", "replaced")
	d.checkDestroyed(loads["deleted"])
	d.checkDestroyed(loads["purged"])
	d.checkReaders("deleted", 0)
	loads["trashed"].verify()
	loads["replaced"].verify()
}
