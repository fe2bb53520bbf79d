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

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/testutil"
)

// addBroker launches a further broker, with a proxy of its own and only the plaintext listener.
func (d *deployment) addBroker(id int32, session time.Duration) (*harness.Broker, *kubeenv.Proxy) {
	d.t.Helper()
	proxy := d.NewProxy(d.Accounts.Broker)
	flags := harness.Overrides("listeners=PLAINTEXT://"+d.Node(id).Address, sessionSetting(session))
	return d.Launch(id, append(flags, "--kubeconfig", proxy.Kubeconfig)...), proxy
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
	d := sharedControlPlane(t).deploy(sessionSetting(patience))
	victim, victimProxy := d.addBroker(11, 15*time.Second)
	d.addBroker(12, patience)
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
	victimProxy.Cut()
	victim.Launch()
	d.await("the victim answers", func() error { return d.client(kgo.SeedBrokers(victim.Address)).Ping(d.context()) })
	victimProxy.Resume()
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
