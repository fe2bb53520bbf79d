//go:build e2e

package e2e

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const orderScriptSteps = 100

// orderScript is a random sequence of requests that depends on no answer. It uses few names, so
// that neighbours often touch the same state.
type orderScript struct {
	random   *rand.Rand
	requests []kmsg.Request

	topic, group, user, transactionalID string

	producerID int64
	epoch      int16
	sequence   int32
}

func newOrderScript(seed uint64, prefix string, producerID int64) *orderScript {
	s := &orderScript{
		random: rand.New(rand.NewPCG(seed, 0)), producerID: producerID,
		topic: prefix + "topic", group: prefix + "group", user: prefix + "user",
		transactionalID: prefix + "txn",
	}
	reads := []func(){
		s.metadata, s.describeTopic, s.fetch, s.listOffsets, s.fetchOffsets, s.describeTransaction,
		s.describeACLs, s.describeQuota,
	}
	// Each row is a change, and the requests that can tell whether it has happened.
	changes := [][]func(){
		{s.createTopic, s.metadata, s.alterTopic, s.produce},
		{s.recreateTopic, s.produce, s.alterTopic, s.fetchOffsets},
		{s.addPartitions, s.metadata},
		{s.alterTopic, s.alterTopic, s.describeTopic, s.produce},
		{s.alterBroker, s.produce},
		{s.alterACL, s.describeACLs},
		{s.alterQuota, s.describeQuota},
		{s.deleteRecords, s.produce, s.listOffsets},
		{s.produce, s.fetch, s.listOffsets, s.deleteRecords},
		{s.produce, s.produce, s.fetch},
		{s.commitOffset, s.commitOffset, s.fetchOffsets, s.deleteGroup},
		{s.joinOrLeave, s.commitOffset, s.deleteGroup},
		{s.produceInTransaction, s.produce, s.endTransaction, s.describeTransaction},
		{s.commitInTransaction, s.fetchOffsets, s.endTransaction},
		{s.endTransaction, s.produce, s.fetch, s.fetchOffsets, s.produceInTransaction},
	}
	s.alterBroker() // the one setting that the runs share
	s.createTopic()
	for len(s.requests) < orderScriptSteps {
		row := pick(s.random, changes...)
		row[0]()
		pick(s.random, row[1:]...)()
	}
	for _, read := range reads {
		read()
	}
	return s
}

func (s *orderScript) add(request kmsg.Request) { s.requests = append(s.requests, request) }

// timeoutMs is often 0, with which the answer does not wait for the change.
func (s *orderScript) timeoutMs() int32 { return pick[int32](s.random, 0, 25_000) }

func (s *orderScript) createTopic() {
	s.add(&kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: s.timeoutMs(),
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: s.topic, NumPartitions: 1, ReplicationFactor: 1}}})
}

func (s *orderScript) recreateTopic() {
	s.add(&kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: s.timeoutMs(),
		TopicNames: []string{s.topic}})
	pick(s.random, func() {}, s.produce, s.metadata, s.fetchOffsets, s.commitOffset)()
	s.createTopic()
	s.sequence = 0
}

func (s *orderScript) addPartitions() {
	s.add(&kmsg.CreatePartitionsRequest{Version: 3, TimeoutMillis: s.timeoutMs(),
		Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: s.topic, Count: 2 + s.random.Int32N(3)}}})
}

func (s *orderScript) metadata() {
	s.add(&kmsg.MetadataRequest{Version: 6, Topics: []kmsg.MetadataRequestTopic{{Topic: &s.topic}}})
}

func (s *orderScript) set(kind kmsg.ConfigResourceType, name, key string, values ...string) {
	s.add(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: key, Value: ptr(pick(s.random, values...))},
		},
	}}})
}

// alterTopic decides whether a batch is encoded again, which moves its append to a worker.
func (s *orderScript) alterTopic() {
	s.set(kmsg.ConfigResourceTypeTopic, s.topic, "compression.type", "producer", "gzip", "lz4")
}

func (s *orderScript) alterBroker() {
	s.set(kmsg.ConfigResourceTypeBroker, "", "message.max.bytes", "2000", "1000000")
}

func (s *orderScript) describeTopic() {
	s.add(&kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: s.topic,
		ConfigNames: []string{"compression.type", "max.message.bytes"},
	}}})
}

func (s *orderScript) alterACL() {
	create := &kmsg.CreateACLsRequest{Version: 3, Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: s.topic,
		ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: "User:" + s.user, Host: "*",
		Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}}
	remove := &kmsg.DeleteACLsRequest{Version: 3, Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: &s.topic,
		ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation:           kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}}
	s.add(pick[kmsg.Request](s.random, create, remove))
}

func (s *orderScript) describeACLs() {
	s.add(&kmsg.DescribeACLsRequest{
		Version: 3, ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: &s.topic,
		ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation:           kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	})
}

func (s *orderScript) alterQuota() {
	s.add(&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: &s.user}},
		Ops: []kmsg.AlterClientQuotasRequestEntryOp{
			{Key: "producer_byte_rate", Value: pick(s.random, 1e6, 2e6), Remove: s.random.IntN(3) == 0},
		},
	}}})
}

func (s *orderScript) describeQuota() {
	s.add(&kmsg.DescribeClientQuotasRequest{Components: []kmsg.DescribeClientQuotasRequestComponent{
		{EntityType: "client-id", Match: &s.user},
	}})
}

func (s *orderScript) produceBatch(transactionalID *string, acks int16, batch []byte) {
	s.add(&kmsg.ProduceRequest{
		Version: 12, TransactionID: transactionalID, Acks: acks, TimeoutMillis: 25_000,
		Topics: []kmsg.ProduceRequestTopic{
			{Topic: s.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
		},
	})
}

func (s *orderScript) produce() {
	value := fmt.Sprint(len(s.requests)) + strings.Repeat("x", pick(s.random, 0, 3000))
	s.produceBatch(nil, pick[int16](s.random, 1, -1), rawBatch(time.Now().UnixMilli(), nil, value))
}

func (s *orderScript) deleteRecords() {
	s.add(&kmsg.DeleteRecordsRequest{TimeoutMillis: 25_000, Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: s.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}},
	}})
}

// fetch does not wait, because a parked one may see later records.
func (s *orderScript) fetch() {
	partition := kmsg.FetchRequestTopicPartition{
		FetchOffset: s.random.Int64N(3), PartitionMaxBytes: 1 << 20,
	}
	s.add(&kmsg.FetchRequest{
		Version: 6, ReplicaID: -1, MaxBytes: 1 << 20, IsolationLevel: pick[int8](s.random, 0, 1),
		Topics: []kmsg.FetchRequestTopic{
			{Topic: s.topic, Partitions: []kmsg.FetchRequestTopicPartition{partition}},
		},
	})
}

func (s *orderScript) listOffsets() {
	partition := kmsg.ListOffsetsRequestTopicPartition{Timestamp: pick[int64](s.random, -1, -2)}
	s.add(&kmsg.ListOffsetsRequest{
		Version: 3, ReplicaID: -1, IsolationLevel: pick[int8](s.random, 0, 1),
		Topics: []kmsg.ListOffsetsRequestTopic{
			{Topic: s.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}},
		},
	})
}

func (s *orderScript) commitOffset() {
	partitions := []kmsg.OffsetCommitRequestTopicPartition{{Offset: int64(len(s.requests))}}
	s.add(&kmsg.OffsetCommitRequest{Version: 8, Group: s.group, Generation: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: s.topic, Partitions: partitions}}})
}

func (s *orderScript) fetchOffsets() {
	s.add(&kmsg.OffsetFetchRequest{Version: 7, Group: s.group, RequireStable: true,
		Topics: []kmsg.OffsetFetchRequestTopic{{Topic: s.topic, Partitions: []int32{0}}}})
}

func (s *orderScript) deleteGroup() { s.add(&kmsg.DeleteGroupsRequest{Groups: []string{s.group}}) }

func (s *orderScript) joinOrLeave() {
	s.add(&kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: s.group, MemberID: "member", MemberEpoch: pick[int32](s.random, 0, -1, -1),
		RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{s.topic},
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	})
}

func (s *orderScript) produceInTransaction() {
	// Directly behind an EndTxn, Kafka's rule applies however the request is sent: it gets
	// CONCURRENT_TRANSACTIONS if the markers take more than 100 ms.
	if _, ends := s.requests[len(s.requests)-1].(*kmsg.EndTxnRequest); ends {
		s.describeTransaction()
	}
	s.produceBatch(&s.transactionalID, -1, transactionalBatch(s.producerID, s.epoch, s.sequence))
	s.sequence++
}

func (s *orderScript) commitInTransaction() {
	partitions := []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: int64(len(s.requests))}}
	s.add(&kmsg.TxnOffsetCommitRequest{
		Version: 5, TransactionalID: s.transactionalID, ProducerID: s.producerID, ProducerEpoch: s.epoch,
		Group: s.group, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: s.topic, Partitions: partitions}},
	})
}

// endTransaction writes first, because only a transaction that has begun is sure to raise the epoch.
func (s *orderScript) endTransaction() {
	s.produceInTransaction()
	s.add(&kmsg.EndTxnRequest{Version: 5, TransactionalID: s.transactionalID,
		ProducerID: s.producerID, ProducerEpoch: s.epoch, Commit: pick(s.random, true, false)})
	s.epoch++
	s.sequence = 0
}

func (s *orderScript) describeTransaction() {
	s.add(&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{s.transactionalID}})
}
