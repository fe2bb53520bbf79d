//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"kaas/internal/testkit/harness"
)

// TestImportKafka imports what Apache Kafka wrote, after a clean stop and after kill -9, and
// compares what clients see. In between, it undoes an import and starts Kafka again.
func TestImportKafka(t *testing.T) {
	if targetIsKafka() || clusterMode() {
		t.Skip("the import is into a standalone kaas")
	}
	needJava(t)
	kaas, secure := os.Getenv("KAAS_BIN"), freeAddress(t)
	settings := func(secure string) []string {
		return []string{
			"listeners=PLAINTEXT://{address},SASL_PLAINTEXT://" + secure, "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
			"log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0", "log.cleaner.backoff.ms=100",
		}
	}
	const jaas = ".sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;"
	kafka := startReference(t, append(settings(secure),
		"listener.name.sasl_plaintext.scram-sha-256"+jaas, "listener.name.sasl_plaintext.scram-sha-512"+jaas,
		"log.retention.hours=2400", "metadata.log.max.record.bytes.between.snapshots=2048",
		"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=2")...)
	open := fillKafka(t, kafka)
	eventually(t, time.Minute, func() error { return checkImportedLogins(t, secure) })

	// takeOver starts kaas on an imported copy, without Kafka's retention among its settings.
	takeOver := func(t *testing.T, before string, flags ...string) {
		directory, secure := t.TempDir(), freeAddress(t)
		data := filepath.Join(directory, "data")
		run(t, nil, "cp", "-a", kafka.LogDir, data)
		_, refusal, _ := try(t, nil, kaas, "broker", "--override", "log.dirs="+data, "--override", "http.address=", "--override", "listeners=PLAINTEXT://"+secure)
		mustContain(t, refusal, "kaas import kafka")
		mustContain(t, run(t, nil, kaas, append([]string{"import", "kafka", data}, flags...)...), `KafkaTopic "Orders"`, "Start kaas with node.id=1")
		_, refusal, _ = try(t, nil, kaas, "broker", "--override", "log.dirs="+data, "--override", "http.address=",
			"--override", "listeners=PLAINTEXT://"+secure)
		mustContain(t, refusal, "authorizer.class.name=")
		b := startOne(t, directory, false, nil, settings(secure)...)
		awaitRetentionPass(t, b)
		mustAgree(t, "what clients see", [2]string{before, clientView(t, b)})
		must(t, checkImportedLogins(t, secure))
		continueAfterImport(t, b, open)
		for _, line := range strings.Split(b.Log(), "\n") {
			if strings.Contains(line, "ERROR") || strings.Contains(line, "__cluster_metadata") {
				t.Errorf("the broker logged: %s", line)
			}
		}
	}

	_, refusal, _ := try(t, nil, kaas, "import", "kafka", kafka.LogDir)
	mustContain(t, refusal, "a broker is running", "Nothing was changed")
	var before string
	eventually(t, time.Minute, func() error {
		if before = clientView(t, kafka); !strings.Contains(before, "interval.ms 60000") {
			return errors.New("the last configuration change has not reached the broker")
		}
		return nil
	})
	kafka.Stop()
	if len(files(t, filepath.Join(kafka.LogDir, "__cluster_metadata-0"), "*.checkpoint")) < 2 {
		t.Fatal("Kafka wrote no metadata snapshot")
	}
	t.Run("clean stop", func(t *testing.T) { takeOver(t, before, "--config", kafka.LogDir+".properties") })

	// The way back of docs/import.md.
	run(t, nil, kaas, "import", "kafka", kafka.LogDir)
	run(t, nil, "sh", "-ec", `cd "$0"; rm -rf resources kaas-producer-ids kaas-settings kaas-log-directories; rm __cluster_metadata-0; mv kaas-kafka-metadata __cluster_metadata-0`, kafka.LogDir)
	kafka.Start()
	mustAgree(t, "Kafka after the way back", [2]string{before, clientView(t, kafka)})

	kafka.CreateTopic(t, "late", 1, nil)
	must(t, kafka.Client(t).ProduceSync(testContext(t), &kgo.Record{Topic: "late", Value: []byte("late")}, &kgo.Record{Topic: "Orders", Value: []byte("late")}).FirstErr())
	before = clientView(t, kafka)
	kafka.Kill()
	t.Run("kill -9", func(t *testing.T) { takeOver(t, before) })
}

// fillKafka returns the request that commits the transaction which it leaves open.
func fillKafka(t *testing.T, b *harness.Broker) *kmsg.EndTxnRequest {
	ctx, admin := testContext(t), b.Admin(t)
	produce := func(client *kgo.Client, topic, key, value string, age time.Duration) {
		t.Helper()
		must(t, client.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value), Timestamp: time.Now().Add(-age)}).FirstErr())
	}
	quick := kgo.MetadataMinAge(10 * time.Millisecond)
	b.CreateTopic(t, "again", 2, map[string]*string{"retention.ms": ptr("1000")})
	produce(b.Client(t, quick), "again", "k", "of the deleted topic", 0)
	_, err := admin.DeleteTopic(ctx, "again")
	must(t, err)
	b.CreateTopic(t, "again", 1, nil)
	b.CreateTopic(t, "Orders", 3, map[string]*string{"max.message.bytes": ptr("200000"), "retention.ms": ptr("-1")})
	b.CreateTopic(t, "old", 1, nil)
	b.CreateTopic(t, "ledger", 1, nil)
	b.CreateTopic(t, "table", 1, map[string]*string{"cleanup.policy": ptr("compact"), "segment.ms": ptr("60000"), "min.cleanable.dirty.ratio": ptr("0.01")})
	client := b.Client(t, quick)
	produce(client, "again", "k", "of the new topic", 0)
	produce(client, "old", "k", "older than the default retention", 30*24*time.Hour)
	for i := range 12 {
		produce(client, "Orders", fmt.Sprint(i), "order", 0)
		produce(client, "table", fmt.Sprint(i%3), fmt.Sprint("version ", i), time.Hour)
	}
	produce(client, "table", "last", "in the next segment", 0)
	var below kadm.Offsets
	below.AddOffset("Orders", 0, 1, -1)
	deleted, err := admin.DeleteRecords(ctx, below)
	must(t, errors.Join(err, deleted.Error()))

	producer := b.Client(t, quick, kgo.TransactionalID("books"), kgo.TransactionTimeout(10*time.Minute))
	for _, outcome := range []string{"committed", "aborted", "open"} {
		must(t, producer.BeginTransaction())
		produce(producer, "ledger", "k", outcome, 0)
		if outcome != "open" {
			must(t, producer.EndTransaction(ctx, outcome == "committed"))
		}
	}
	open := &kmsg.EndTxnRequest{TransactionalID: "books", Commit: true}
	open.ProducerID, open.ProducerEpoch, err = producer.ProducerID(ctx)
	must(t, err)
	producer.Close()

	for _, group := range []string{"classic", "modern"} {
		member := importedGroupMember(t, b, group)
		must(t, member.CommitRecords(ctx, member.PollRecords(ctx, 1).Records()...))
		member.Close()
	}
	configureKafka(t, b)
	eventually(t, time.Minute, func() error {
		if records := readPartition(t, b, "table", 0); len(records) != 4 {
			return fmt.Errorf("table is not compacted: %q", records)
		}
		return nil
	})
	return open
}

func importedGroupMember(t *testing.T, b *harness.Broker, group string) *kgo.Client {
	options := []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics("ledger"), kgo.DisableAutoCommit(), kgo.FetchMaxWait(100 * time.Millisecond)}
	if group == "modern" {
		options = append(options, kgo.ServerSideBalancer())
	}
	return b.Client(t, options...)
}

// configureKafka sets users, ACLs, quotas and dynamic configuration, and removes some of them.
func configureKafka(t *testing.T, b *harness.Broker) {
	ctx, admin := testContext(t), b.Admin(t)
	for _, user := range []kadm.UpsertSCRAM{
		{User: "alice", Mechanism: kadm.ScramSha512, Password: "long"}, {User: "alice", Mechanism: kadm.ScramSha256, Password: "short"},
		{User: "Bob", Mechanism: kadm.ScramSha256, Password: "bob"}, {User: "gone", Mechanism: kadm.ScramSha512, Password: "gone"},
	} {
		user.Iterations = 4096
		altered, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{user})
		must(t, errors.Join(err, altered.Error()))
	}
	altered, err := admin.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: "gone", Mechanism: kadm.ScramSha512}}, nil)
	must(t, errors.Join(err, altered.Error()))

	literal := func() *kadm.ACLBuilder { return kadm.NewACLs().ResourcePatternType(kadm.ACLPatternLiteral) }
	revoked := literal().Allow("User:gone").AllowHosts("*").Topics("old").Operations(kadm.OpRead)
	for _, acl := range []*kadm.ACLBuilder{
		revoked, literal().Allow("User:*").Topics("Orders").Operations(kadm.OpDescribe), literal().Deny("User:Bob").Topics("Orders").Operations(kadm.OpAll),
		kadm.NewACLs().ResourcePatternType(kadm.ACLPatternPrefixed).Allow("User:CN=app,O=Shop").AllowHosts("127.0.0.1").Groups("app-").TransactionalIDs("app-").Operations(kadm.OpRead, kadm.OpWrite),
		literal().Allow("User:alice").Clusters().Operations(kadm.OpDescribeConfigs),
	} {
		_, err := admin.CreateACLs(ctx, acl)
		must(t, err)
	}
	_, err = admin.DeleteACLs(ctx, revoked)
	must(t, err)

	for _, entity := range []kadm.ClientQuotaEntity{
		{{Type: "user", Name: ptr("alice")}}, {{Type: "user"}}, {{Type: "user", Name: ptr("Bob")}, {Type: "client-id", Name: ptr("a/b")}}, {{Type: "ip", Name: ptr("127.0.0.2")}},
	} {
		operation := kadm.AlterClientQuotaOp{Key: "producer_byte_rate", Value: 5e7}
		if entity[0].Type == "ip" {
			operation = kadm.AlterClientQuotaOp{Key: "connection_creation_rate", Value: 50}
		}
		altered, err := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{Entity: entity, Ops: []kadm.AlterClientQuotaOp{operation}}})
		must(t, err)
		must(t, altered[0].Err)
	}
	for _, c := range importedConfigs() {
		response, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: c.kind, ResourceName: c.name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: c.key, Value: &c.value}},
		}}}).RequestWith(ctx, b.Client(t))
		must(t, err)
		must(t, kerr.ErrorForCode(response.Resources[0].ErrorCode))
	}
}

type importedConfig struct {
	kind             kmsg.ConfigResourceType
	name, key, value string
}

func importedConfigs() []importedConfig {
	return []importedConfig{
		{kmsg.ConfigResourceTypeBroker, "", "message.max.bytes", "2000000"}, {kmsg.ConfigResourceTypeBroker, "1", "log.cleaner.threads", "2"},
		{kmsg.ConfigResourceTypeGroupConfig, "modern", "consumer.session.timeout.ms", "50000"}, {kmsg.ConfigResourceTypeClientMetrics, "all", "interval.ms", "60000"},
	}
}

// clientView is everything that an import must keep, one fact per line.
func clientView(t *testing.T, b *harness.Broker) string {
	ctx, admin := testContext(t), kadm.NewClient(b.Client(t, kgo.MetadataMinAge(10*time.Millisecond)))
	var lines []string
	add := func(facts ...any) { lines = append(lines, fmt.Sprintln(facts...)) }
	cluster, err := admin.Metadata(ctx)
	must(t, err)
	add("cluster", cluster.Cluster)
	for name, topic := range cluster.Topics {
		add("topic", name, topic.ID, len(topic.Partitions), topic.IsInternal)
		configs, err := admin.DescribeTopicConfigs(ctx, name)
		must(t, err)
		for _, c := range configs[0].Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				add("topic config", name, c.Key, c.MaybeValue())
			}
		}
		for partition := range topic.Partitions {
			if !topic.IsInternal {
				add("records", name, partition, readPartition(t, b, name, partition))
			}
		}
	}
	for _, c := range importedConfigs() {
		response, err := (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: c.kind, ResourceName: c.name, ConfigNames: []string{c.key}}}}).RequestWith(ctx, b.Client(t))
		must(t, err)
		for _, found := range response.Resources[0].Configs {
			add("config", c.kind, c.name, found.Name, *found.Value, found.Source)
		}
	}
	for _, group := range []string{"classic", "modern"} {
		offsets, err := admin.FetchOffsets(ctx, group)
		must(t, errors.Join(err, offsets.Error()))
		offsets.Each(func(o kadm.OffsetResponse) { add("offset", group, o.Topic, o.Partition, o.At, o.LeaderEpoch) })
	}
	groups, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, b.Client(t))
	must(t, err)
	for _, group := range groups.Groups {
		add("group", group.Group, group.GroupType, group.GroupState)
	}
	transactions, err := admin.DescribeTransactions(ctx, "books")
	must(t, err)
	books := transactions["books"]
	add("transaction", books.Err, books.State, books.ProducerID, books.ProducerEpoch, books.Topics)
	users, err := admin.DescribeUserSCRAMs(ctx)
	must(t, err)
	for name, user := range users {
		for _, credential := range user.CredInfos {
			add("user", name, credential)
		}
	}
	acls, err := admin.DescribeACLs(ctx, kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Allow().AllowHosts().Deny().DenyHosts().Operations())
	must(t, err)
	for _, acl := range acls[0].Described {
		add("acl", acl)
	}
	quotas, err := admin.DescribeClientQuotas(ctx, false, nil)
	must(t, err)
	for _, quota := range quotas {
		slices.SortFunc(quota.Entity, func(a, b kadm.ClientQuotaEntityComponent) int { return strings.Compare(a.Type, b.Type) })
		add("quota", quota.Entity, quota.Values)
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

// readPartition returns what a read_committed consumer gets.
func readPartition(t *testing.T, b *harness.Broker, topic string, partition int32) (records []string) {
	ctx, cancel := context.WithTimeout(testContext(t), time.Minute)
	defer cancel()
	var start, end int64
	eventually(t, time.Minute, func() error {
		admin := b.Admin(t)
		defer admin.Close()
		starts, err1 := admin.ListStartOffsets(ctx, topic)
		ends, err2 := admin.ListCommittedOffsets(ctx, topic)
		start, end = starts[topic][partition].Offset, ends[topic][partition].Offset
		return errors.Join(err1, err2, starts.Error(), ends.Error())
	})
	client := b.Client(t, kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxWait(20*time.Millisecond),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(start)}}))
	defer client.Close()
	for next := start; next < end; {
		fetches := client.PollFetches(ctx)
		must(t, fetches.Err())
		for _, r := range fetches.Records() {
			if next = r.Offset + 1; !r.Attrs.IsControl() {
				records = append(records, fmt.Sprintf("%d@%d:%s=%s", r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value))
			}
		}
	}
	return records
}

func checkImportedLogins(t *testing.T, address string) error {
	var problems []error
	for _, login := range []struct {
		user, password string
		sha512         bool
		want           error
	}{
		{"alice", "long", true, nil}, {"alice", "short", false, nil}, {"Bob", "bob", false, kerr.TopicAuthorizationFailed},
		{"alice", "long", false, kerr.SaslAuthenticationFailed}, {"gone", "gone", true, kerr.SaslAuthenticationFailed},
	} {
		mechanism := scram.Auth{User: login.user, Pass: login.password}.AsSha256Mechanism()
		if login.sha512 {
			mechanism = scram.Auth{User: login.user, Pass: login.password}.AsSha512Mechanism()
		}
		client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.SASL(mechanism), kgo.RequestRetries(0))
		must(t, err)
		response, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: ptr("Orders")}}}).RequestWith(testContext(t), client)
		client.Close()
		if err == nil {
			err = kerr.ErrorForCode(response.Topics[0].ErrorCode)
		}
		if !errors.Is(err, login.want) {
			problems = append(problems, fmt.Errorf("login %v: %v", login, err))
		}
	}
	return errors.Join(problems...)
}

// awaitRetentionPass returns once retention has had its chance to delete imported records.
func awaitRetentionPass(t *testing.T, b *harness.Broker) {
	b.CreateTopic(t, "expires", 1, map[string]*string{"retention.ms": ptr("1")})
	must(t, b.Client(t).ProduceSync(testContext(t), &kgo.Record{Topic: "expires"}).FirstErr())
	eventually(t, time.Minute, func() error {
		starts, err := b.Admin(t).ListStartOffsets(testContext(t), "expires")
		if err == nil && starts["expires"][0].Offset == 0 {
			return errors.New("the record has not expired")
		}
		return err
	})
	_, err := b.Admin(t).DeleteTopic(testContext(t), "expires")
	must(t, err)
}

func continueAfterImport(t *testing.T, b *harness.Broker, open *kmsg.EndTxnRequest) {
	ctx, cancel := context.WithTimeout(testContext(t), time.Minute)
	defer cancel()
	client := b.Client(t)
	if id, _, err := client.ProducerID(ctx); err != nil || id < time.Now().Add(-time.Hour).UnixMilli()<<10 {
		t.Errorf("producer id %d is not from the clock, so Kafka may have given it out: %v", id, err)
	}
	ended, err := open.RequestWith(ctx, client)
	must(t, err)
	must(t, kerr.ErrorForCode(ended.ErrorCode))
	for _, group := range []string{"classic", "modern"} {
		member := importedGroupMember(t, b, group)
		if records := member.PollRecords(ctx, 1).Records(); len(records) != 1 || string(records[0].Value) != "aborted" {
			t.Errorf("group %s does not continue after its committed offset: %v", group, records)
		}
		member.Close()
	}
	eventually(t, time.Minute, func() error {
		if records := readPartition(t, b, "ledger", 0); len(records) != 2 || !strings.HasSuffix(records[1], "=open") {
			return fmt.Errorf("the transaction that Kafka left open is not committed: %q", records)
		}
		return nil
	})
}
