//go:build e2e

package e2e

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

func commandLineSettings(c commandLine, _ *harness.Broker) {
	var cluster struct{ Brokers []struct{ ID int } }
	must(c.t, json.Unmarshal([]byte(c.ok("", "cluster -o json")), &cluster))
	id := fmt.Sprint(cluster.Brokers[0].ID)
	c.ok("", "configs set --broker "+id+" log.retention.bytes=5000000000")
	c.shows("configs describe", "broker "+id+" log.retention.bytes 5000000000 DYNAMIC_BROKER_CONFIG")
	c.ok("", "configs unset --broker "+id+" log.retention.bytes")
	c.shows("configs describe --all --broker "+id, "log.retention.bytes -1 DEFAULT_CONFIG")
	c.ok("", "configs set --default-broker log.retention.bytes=6000000000")
	c.shows("configs describe --default-broker -o json", `"value": "6000000000"`)
	c.prints("configs set -g tuned share.auto.offset.reset=earliest", "group tuned altered\n")
	c.shows("configs describe -g tuned", "SOURCE group tuned share.auto.offset.reset earliest")
	c.fails("", "configs set -g tuned no.such.key=1", "INVALID_CONFIG")
	_, said, _ := c.try("", "configs unset -g tuned share.auto.offset.rest")
	mustContain(c.t, said, "is not set on group tuned")
	c.fails("", "configs set a=b", "whose settings")
	c.fails("", "configs set -g tuned a-secret", "key=value")
	c.fails("", "configs describe --broker 77", "no running broker 77")

	c.ok("", "quotas set --client-id loader producer_byte_rate=1048576 consumer_byte_rate=2e6")
	c.ok("", "quotas set --default-user --client-id loader request_percentage=50")
	c.shows("quotas list", "client-id=loader consumer_byte_rate 2000000 client-id=loader producer_byte_rate 1048576 user=<default>,client-id=loader request_percentage 50")
	c.ok("", "quotas delete --client-id loader")
	c.shows("quotas list --client-id loader", "VALUE user=<default>,client-id=loader request_percentage 50")
	c.fails("", "quotas delete --client-id loader", "has no quotas")
	c.fails("", "quotas set --client-id loader producer_byte_rate=1MB", "without a unit")

	c.ok("", "topics create sized -p 1")
	c.ok(strings.Repeat("x", 3000), "produce sized")
	c.shows("topics list", "sized 1 1 3.0KiB")
	c.ok("", "groups reset lagging --topic sized --to-earliest --execute")
	c.shows("groups list", "lagging classic Empty "+id+" 1")
	c.prints("topics move sized -p 0 --to "+id, "partition sized-0 unchanged\n")
	c.fails("", "topics move sized -p 0 --to 77", "INVALID_REPLICA_ASSIGNMENT")
	c.fails("", "topics move sized -p 0 --to 1,2", "as many brokers")
}

func commandLineAborts(c commandLine, b *harness.Broker) {
	c.ok("", "topics create stuck -p 1")
	client := b.Client(c.t, kgo.TransactionalID("slow"))
	must(c.t, client.BeginTransaction())
	must(c.t, client.ProduceSync(testContext(c.t), &kgo.Record{Topic: "stuck", Timestamp: time.Now().Add(-time.Hour)}).FirstErr())
	c.ok("after\n", "produce stuck")
	c.shows("transactions list --state ongoing", "slow Ongoing")
	c.shows("transactions describe slow", "stuck-0")
	c.prints("transactions abort --hanging -t stuck --execute -o json", "[]\n")
	c.fails("", "transactions abort slow --producer-id 1 --execute", "--producer-id needs --hanging")
	c.prints("transactions abort slow", "transaction slow would be aborted\n")
	c.prints("consume stuck --from-beginning --exit --read-committed", "")
	c.prints("transactions abort slow --execute", "transaction slow aborted\n")
	c.shows("consume stuck --from-beginning --exit --read-committed", "after")
	c.shows("consume __transaction_state --from-beginning --exit --contains slow", `"state":"CompleteAbort"`)
	c.fails("", "transactions abort slow --execute", "only an Ongoing one")
	c.fails("", "transactions describe absent", "TRANSACTIONAL_ID_NOT_FOUND")
}

func TestCommandLineProfiles(t *testing.T) {
	t.Parallel()
	b := startBrokerWithoutDisk(t)
	file, gone := filepath.Join(t.TempDir(), "kaas", "profiles.json"), freeAddress(t)
	kaas := func(words, want string, env ...string) {
		t.Helper()
		cmd := commandLine{t, nil}.command("", words)
		cmd.Env = append(append(os.Environ(), "KAAS_PROFILES="+file), env...)
		if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), want) || strings.Contains(string(out), "-secret") {
			t.Fatalf("kaas %s: %v, want %q in %s", words, err, want, out)
		}
	}
	kaas("profiles set here -b "+b.Address, "profile here set")
	kaas("profiles set gone -b "+gone+" -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X sasl.username=a -X sasl.password=a-secret", "profile gone set")
	kaas("profiles set here -X security.protocol=TLS", "security.protocol must be")
	kaas("profiles use gone", "is current")
	kaas("profiles list", "sasl.password")
	kaas("cluster", "cannot connect to "+gone)
	kaas("cluster -b "+b.Address, "BROKER") // without the current profile's login
	kaas("cluster --profile here", "BROKER", "KAAS_BOOTSTRAP="+gone)
	kaas("cluster", "BROKER", "KAAS_PROFILE=here")
	kaas("cluster --profile here -X bootstrap.servers="+gone, "cannot connect to "+gone)
	kaas("topics delete absent --if-exists --profile here", "this was on "+b.Address)
	kaas("topics delete absent --profile here", "on "+b.Address+": topic absent")
	foreign := filepath.Join(t.TempDir(), "foreign.properties")
	must(t, os.WriteFile(foreign, []byte("schema.registry.url=http://"+gone), 0o600))
	for _, words := range []string{"schemas delete a", "consume a --exit", "produce a"} {
		kaas(words+" -b "+b.Address, "a schema registry for other brokers", "KAAS_COMMAND_CONFIG="+foreign)
	}
	kaas("cluster --profile here -X a-secret", "-X takes key=value")
	kaas("profiles delete gone", "deleted")
	kaas("cluster --profile gone", "there is no profile gone")
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file is %v, %v", info, err)
	}
}

// Without verification, a broker takes a transaction's batch that the coordinator does not know of.
func TestCommandLineAbortsAHangingTransaction(t *testing.T) {
	t.Parallel()
	b := startBrokerWithoutDisk(t, "transaction.partition.verification.enable=false", "transaction.state.log.num.partitions=1")
	c := commandLine{t, []string{"--bootstrap", b.Address}}
	c.ok("", "topics create stuck -p 1")
	c.ok("before\n", "produce stuck")
	producer, epoch, err := b.Client(t, kgo.TransactionalID("lost")).ProducerID(testContext(t))
	must(t, err)
	records := rawBatch(time.Now().Add(-time.Hour).UnixMilli(), func(batch []byte) {
		const attributesLow, producerAt, epochAt, sequenceAt, transactional = 22, 43, 51, 53, 0x10
		batch[attributesLow] |= transactional
		binary.BigEndian.PutUint64(batch[producerAt:], uint64(producer))
		binary.BigEndian.PutUint16(batch[epochAt:], uint16(epoch))
		binary.BigEndian.PutUint32(batch[sequenceAt:], 0)
	}, "hanging")
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 11) // later ones add the partition to the transaction
	request := &kmsg.ProduceRequest{TransactionID: new("lost"), Acks: -1, TimeoutMillis: 30_000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: "stuck", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}}}}
	response, err := request.RequestWith(testContext(t), b.Client(t, kgo.MaxVersions(versions)).SeedBrokers()[0])
	must(t, err)
	must(t, kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
	c.ok("after\n", "produce stuck")

	const committed = "consume stuck --from-beginning --exit --read-committed"
	abort := fmt.Sprint("transactions abort --hanging --producer-id ", producer)
	c.shows("transactions list --hanging", fmt.Sprintf("stuck 0 1 %d %d", producer, epoch))
	c.prints("transactions list --hanging --older-than 2h -o json", "[]\n")
	c.shows(abort+" -o json", `"aborted": false`)
	c.fails("", "transactions abort --hanging --execute", fmt.Sprint("add --producer-id ", producer))
	c.fails("", fmt.Sprint("transactions abort --hanging --execute --producer-id ", producer+1), "not aborted")
	c.prints(committed, "before\n")
	mustContain(t, c.ok("", abort+" --execute -o json"), `"aborted": true`)
	c.prints(committed, "before\nafter\n")
	c.prints("transactions list --hanging --older-than 0s -o json", "[]\n")
}

func TestQuotaCommandsSayWhatIsInForce(t *testing.T) {
	t.Parallel()
	if targetIsKafka() {
		t.Skip("Kafka has no manifests")
	}
	b := startBrokerWithoutDisk(t)
	c := commandLine{t, []string{"--bootstrap", b.Address}}
	createUser(t, b, "alice")
	editManifest(t, b, "alice.yaml", "\nspec:\n", "\nspec:\n  quotas: {producerByteRate: 1000}\n")
	c.shows("quotas list", "user=alice producer_byte_rate 1000")
	c.fails("", "quotas delete --user alice", "remove it from the manifest")
	c.ok("", "quotas set --user alice producer_byte_rate=5 consumer_byte_rate=6")
	c.shows("quotas list", "user=alice producer_byte_rate 5")
	editManifest(t, b, "alice.yaml", "producerByteRate: 1000", "producerByteRate: 2000")
	testutil.Await(t, "the hidden edit is logged", func() bool {
		return strings.Contains(b.Log(), "an edit of spec.quotas has no effect")
	})
	c.prints("quotas delete --user alice consumer_byte_rate", "quotas of user=alice deleted\n")
	c.prints("quotas delete --user alice", "quotas of user=alice reset to those of its manifest: producer_byte_rate=2000\n")
	c.fails("", "quotas set --user alice producer_byte_rate=+Inf", "must be finite")

	c.prints("quotas set --client-id <default> producer_byte_rate=7", `quotas of client-id="<default>" set`+"\n")
	c.ok("", "quotas set --default-client-id producer_byte_rate=8")
	c.shows("quotas list", `client-id="<default>" producer_byte_rate 7 client-id=<default> producer_byte_rate 8`)
}
