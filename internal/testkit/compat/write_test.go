//go:build compat

package compat

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
)

var release = flag.String("release", "", "write the test data of this commit, with a binary built from it")

const (
	transactionalID = "ledger-writer"
	testPassword    = "only-for-tests"
)

const manifests = `# written by hand
apiVersion: kaas.io/v1alpha1
kind: KafkaUser
metadata: {name: billing}
spec:
  authorization:
    type: simple
    acls:
      - resource: {type: topic, name: ord, patternType: prefix}
        operations: [Read, Describe]
      - resource: {type: topic, name: Ledger_1}
        operations: [All]
        type: deny
  quotas: {producerMaxByteRatePerBroker: 10485760}
---
apiVersion: kaas.io/v1alpha1
kind: KafkaTopic
metadata: {name: orders}
spec: {partitions: 3, config: {internal.segment.bytes: 4096}}
---
apiVersion: kaas.io/v1alpha1
kind: KafkaBrokerConfig
metadata: {name: all-brokers}
spec: {config: {message.max.bytes: 2000000}}
`

const (
	removedManifest = "{apiVersion: kaas.io/v1alpha1, kind: KafkaTopic, metadata: {name: removed}, spec: {partitions: 1}}\n"
	appManifest     = "{apiVersion: kaas.io/v1alpha1, kind: KafkaUser, metadata: {name: app}, spec: {authentication: {type: scram-sha-512}}}\n"
)

func TestWriteReleasedData(t *testing.T) {
	binary := releaseToWrite(t)
	for name, signal := range map[string]syscall.Signal{"stopped": syscall.SIGTERM, "killed": syscall.SIGKILL} {
		dir := dirWithManifests(t)
		b := startBroker(t, binary, dir)
		b.writeEverything(*release)
		contents := b.contents()
		b.stop(signal)
		if name == "stopped" {
			run(t, dir, binary, "backup", "backup", "--override", "log.dirs=data")
		}
		pack(t, dir, name, contents)
	}

	dir := t.TempDir()
	manifest := dir + "/data/resources/removed.yaml"
	testutil.Must(t, os.MkdirAll(filepath.Dir(manifest), 0o755))
	testutil.Must(t, os.WriteFile(manifest, []byte(removedManifest), 0o644))
	b := startBroker(t, binary, dir)
	b.writeRemoved(func() { testutil.Must(t, os.Remove(manifest)) })
	b.stop(syscall.SIGTERM)
	pack(t, dir, "trash", nil)
}

func dirWithManifests(t *testing.T) string {
	dir := t.TempDir()
	testutil.Must(t, os.MkdirAll(dir+"/data/resources", 0o755))
	testutil.Must(t, os.WriteFile(dir+"/data/resources/team.yaml", []byte(manifests), 0o644))
	return dir
}

// pack writes everything in dir to an archive of the release, and beside it what clients must see.
func pack(t *testing.T, dir, archive string, contents []string) {
	stored := value(filepath.Abs(filepath.Join("testdata", *release, archive)))(t)
	if _, err := os.Stat(stored + ".tar.gz"); err == nil {
		t.Fatalf("%s exists, and the data of a release is never written again", stored)
	}
	testutil.Must(t, os.MkdirAll(filepath.Dir(stored), 0o755))
	if contents != nil {
		testutil.Must(t, os.WriteFile(stored+".txt", []byte(strings.Join(contents, "\n")+"\n"), 0o644))
	}
	hideMachine(t, dir)
	// With kaas-origin, the unpacked files would be a copy, and get gaps.
	run(t, dir, "tar", "--owner=0", "--group=0", "--numeric-owner", "--exclude=kaas-origin",
		"-czf", stored+".tar.gz", ".")
}

var machineIDs = regexp.MustCompile(`"(machine|device|disk)":"[^"]*"`)

// hideMachine keeps the ids of the machine and its disk out of the repository.
func hideMachine(t *testing.T, dir string) {
	for _, file := range value(filepath.Glob(filepath.Join(dir, originFile)))(t) {
		origin := machineIDs.ReplaceAll(value(os.ReadFile(file))(t), []byte(`"$1":"hidden"`))
		testutil.Must(t, os.WriteFile(file, origin, 0o600))
	}
}

func (b *instance) writeEverything(commit string) {
	b.writeUsers()
	b.writeOrders()
	b.writeCompacted()
	if !beforeThirdRelease(commit) {
		b.writeShareGroup()
		b.writeStreamsGroup()
	}
	b.writeTransactions()
	b.createTopic("recent", nil)
	b.produce(b.client(), "recent", 0, "key", []byte("durable in the commit journal"))
}

// writeRemoved leaves a topic with a record and a committed offset in the trash.
func (b *instance) writeRemoved(removeResource func()) {
	b.produce(b.client(kgo.UnknownTopicRetries(-1)), "removed", 0, "key", []byte("in the trash"))
	var offsets kadm.Offsets
	offsets.AddOffset("removed", 0, 1, -1)
	testutil.Must(b.t, b.admin.CommitAllOffsets(b.ctx, "of-removed", offsets))
	removeResource()
	testutil.Await(b.t, "the topic is in the trash", func() bool { return strings.Contains(b.trash("list"), "removed") })
}

// createTopic returns when every broker knows the topic. Up to ca74473b, one broker of a cluster
// can answer the creation before another has seen it.
func (b *instance) createTopic(name string, configs map[string]*string) {
	value(b.admin.CreateTopic(b.ctx, 1, 1, configs, name))(b.t)
	for _, node := range value(b.admin.ListBrokers(b.ctx))(b.t).NodeIDs() {
		testutil.Eventually(b.t, func() error {
			request := kmsg.NewPtrMetadataRequest()
			request.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
			response := value(request.RequestWith(b.ctx, b.requests.Broker(int(node))))(b.t)
			return kerr.ErrorForCode(response.Topics[0].ErrorCode)
		})
	}
}

func (b *instance) produce(client *kgo.Client, topic string, partition int32, key string, payload []byte) *kgo.Record {
	b.t.Helper()
	record := &kgo.Record{Topic: topic, Partition: partition, Key: []byte(key), Value: payload, Headers: []kgo.RecordHeader{{Key: "origin", Value: []byte(key)}}}
	return value(client.ProduceSync(b.ctx, record).First())(b.t)
}

func (b *instance) writeUsers() {
	upsert := []kadm.UpsertSCRAM{{User: "billing", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: testPassword}}
	testutil.Must(b.t, value(b.admin.AlterUserSCRAMs(b.ctx, nil, upsert))(b.t).Error())
	acls := kadm.NewACLs().Groups("reports").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead).Allow("User:billing")
	testutil.Must(b.t, value(b.admin.CreateACLs(b.ctx, acls))(b.t)[0].Err)
}

// writeOrders writes several segments in every codec, deletes the first records and commits offsets.
func (b *instance) writeOrders() {
	for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		producer := b.client(kgo.ProducerBatchCompression(codec))
		for i := range 24 {
			b.produce(producer, "orders", int32(i%2), fmt.Sprint(i), bytes.Repeat(fmt.Append(nil, "order ", i), 40))
		}
	}
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "orders", At: 5, LeaderEpoch: -1, Metadata: "note"})
	testutil.Must(b.t, value(b.admin.DeleteRecords(b.ctx, offsets))(b.t).Error())
	testutil.Must(b.t, b.admin.CommitAllOffsets(b.ctx, "without-members", offsets))
	for _, group := range []string{"classic", "consumer"} {
		options := []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit()}
		if group == "consumer" {
			options = append(options, kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer()))
		}
		member := b.client(options...)
		fetches := member.PollRecords(b.ctx, 7)
		testutil.Must(b.t, fetches.Err())
		testutil.Must(b.t, member.CommitRecords(b.ctx, fetches.Records()...))
	}
}

// writeCompacted ends with large records, so that all others are in closed segments and get compacted.
func (b *instance) writeCompacted() {
	b.createTopic("state", map[string]*string{
		"cleanup.policy": new("compact"), "internal.segment.bytes": new("1024"), "min.cleanable.dirty.ratio": new("0"),
		"delete.retention.ms": new("3000000000000"),
	})
	producer := b.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for i := range 60 {
		b.produce(producer, "state", 0, fmt.Sprint(i%10), fmt.Append(nil, "version ", i))
	}
	b.produce(producer, "state", 0, "3", nil)
	for _, key := range []string{"next to last", "last"} {
		b.produce(producer, "state", 0, key, make([]byte, 800))
	}
	testutil.Await(b.t, "one record a key", func() bool { return len(b.records("state", kgo.ReadUncommitted())) == 12 })
}

// writeTransactions leaves a committed, an aborted and an open transaction.
func (b *instance) writeTransactions() {
	b.createTopic("Ledger_1", nil)
	producer := b.client(kgo.TransactionalID(transactionalID))
	for _, outcome := range []string{"committed", "aborted", "committed", "open"} {
		testutil.Must(b.t, producer.BeginTransaction())
		b.produce(producer, "Ledger_1", 0, "key", []byte(outcome))
		if outcome != "open" {
			testutil.Must(b.t, producer.EndTransaction(b.ctx, outcome == "committed"))
		}
	}
}
