//go:build e2e && objectstorage

package e2e

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/s3env"
	"kaas/internal/testkit/testutil"
)

// The special timestamps of ListOffsets.
const (
	latestOffset = -1 - iota
	earliestOffset
	maxTimestampOffset
	earliestLocalOffset
	latestTieredOffset
	earliestPendingUploadOffset
)

var tieringSettings = []string{"remote.log.storage.system.enable=true", "log.retention.check.interval.ms=200", "log.initial.task.delay.ms=0",
	"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"}

func startTieringKafka(t *testing.T) *harness.Broker {
	return startReference(t, append([]string{
		"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage", "rsm.config.dir=" + t.TempDir(),
		"remote.log.metadata.manager.listener.name=PLAINTEXT", "remote.log.manager.task.interval.ms=200",
		"rlmm.config.remote.log.metadata.topic.replication.factor=1", "rlmm.config.remote.log.metadata.topic.min.isr=1",
		"rlmm.config.remote.log.metadata.topic.num.partitions=1",
	}, tieringSettings...)...)
}

// TestTieringAsKafka runs the same scripts against kaas with a bucket and against Kafka with LocalTieredStorage.
func TestTieringAsKafka(t *testing.T) {
	testutil.Nightly(t, "starts Kafka")
	needJava(t)
	server, err := s3env.Start(s3env.MinIO, t.TempDir())
	must(t, err)
	t.Cleanup(server.Stop)
	must(t, s3env.Setenv(server.Endpoint))
	brokers := [2]*harness.Broker{startBroker(t, append([]string{"object.storage.url=s3://kaas/tiering", "object.storage.interval.ms=100"}, tieringSettings...)...), startTieringKafka(t)}
	began := time.Now().Add(-time.Hour).UnixMilli()
	for name, script := range tieringScripts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var said [2][]string
			for side, b := range brokers {
				said[side] = runTieringScript(t, b, name, began, script)
			}
			for i := range said[1] {
				if said[0][i] != said[1][i] {
					t.Errorf("\nkaas   %s\nKafka  %s", said[0][i], said[1][i])
				}
			}
		})
	}
}

var tieringScripts = map[string]func(*tieringScript){
	"reads": (*tieringScript).reads, "transactions": (*tieringScript).transactions, "delete-records": (*tieringScript).deleteRecords,
	"retention": (*tieringScript).retention, "idle": (*tieringScript).idle, "switches": (*tieringScript).switches, "configs": (*tieringScript).configs,
}

// tieringScript uses partition 0 of one topic, and notes a line for each answer.
type tieringScript struct {
	t       *testing.T
	b       *harness.Broker
	conn    net.Conn
	topic   string
	beganMs int64 // the timestamps of the records count from here
	stage   string
	said    []string
}

func runTieringScript(t *testing.T, b *harness.Broker, topic string, beganMs int64, script func(*tieringScript)) []string {
	conn, err := net.Dial("tcp", b.Address)
	must(t, err)
	defer conn.Close()
	s := &tieringScript{t: t, b: b, conn: conn, topic: topic, beganMs: beganMs}
	script(s)
	return s.said
}

func (s *tieringScript) note(format string, arguments ...any) {
	s.said = append(s.said, s.stage+": "+fmt.Sprintf(format, arguments...))
}

func codeName(code int16) string {
	if code == 0 {
		return "NONE"
	}
	return kerr.TypedErrorForCode(code).Message
}

func configMap(pairs string) map[string]*string {
	configs := map[string]*string{}
	for pair := range strings.FieldsSeq(pairs) {
		key, value, _ := strings.Cut(pair, "=")
		configs[key] = &value
	}
	return configs
}

func (s *tieringScript) create(configs string) {
	s.b.CreateTopic(s.t, s.topic, 1, configMap("segment.bytes=1048576 "+configs))
	s.await(latestOffset, 0)
}

// alter sets each key=value and deletes each key without a value.
func (s *tieringScript) alter(configs string, validateOnly bool) {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: s.topic}
	for key, value := range configMap(configs) {
		config := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: value}
		if *value == "" {
			config.Op, config.Value = kmsg.IncrementalAlterConfigOpDelete, nil
		}
		resource.Configs = append(resource.Configs, config)
	}
	request := &kmsg.IncrementalAlterConfigsRequest{Version: 1, ValidateOnly: validateOnly, Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	answer := exchange(s.t, s.conn, request).(*kmsg.IncrementalAlterConfigsResponse).Resources[0]
	s.note("alter %s: %s", configs, codeName(answer.ErrorCode))
}

// writeSegments appends a segment of five records for each time: three at that time, and two 100 ms later.
func (s *tieringScript) writeSegments(timesMs ...int64) {
	for _, ms := range timesMs {
		for _, batch := range [][]byte{rawBatch(s.beganMs+ms, nil, "a", strings.Repeat("b", 600_000), "c"), rawBatch(s.beganMs+ms+100, nil, "d", "e")} {
			response := exchange(s.t, s.conn, (&pair{topic: s.topic}).produce(0, 9, -1, 0, batch)).(*kmsg.ProduceResponse)
			answer := response.Topics[0].Partitions[0]
			must(s.t, kerr.ErrorForCode(answer.ErrorCode))
		}
	}
}

func (s *tieringScript) lookUp(version int16, isolation int8, timestamp int64) kmsg.ListOffsetsResponseTopicPartition {
	request := &kmsg.ListOffsetsRequest{Version: version, ReplicaID: -1, IsolationLevel: isolation, TimeoutMillis: 20_000, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: s.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: timestamp, CurrentLeaderEpoch: -1}}}}}
	for attempt := 1; ; attempt++ {
		answer := exchange(s.t, s.conn, request).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		// Rarely Kafka ends a remote lookup with this retriable code, long before the timeout. kaas gets no second try.
		if !s.b.Kafka || answer.ErrorCode != kerr.RequestTimedOut.Code || attempt == 3 {
			return answer
		}
	}
}

func (s *tieringScript) await(timestamp, want int64) {
	s.t.Helper()
	eventually(s.t, time.Minute, func() error {
		if got := s.lookUp(11, 0, timestamp); got.ErrorCode != 0 || got.Offset != want {
			return fmt.Errorf("%s (Kafka: %t): ListOffsets for %d gives %+v, want %d", s.stage, s.b.Kafka, timestamp, got, want)
		}
		return nil
	})
}

// noteOffsets asks for the offsets of the log's parts, and for the times.
func (s *tieringScript) noteOffsets(version int16, isolation int8, timesMs ...int64) {
	for _, ms := range append([]int64{latestOffset, earliestOffset, earliestLocalOffset, latestTieredOffset, earliestPendingUploadOffset}, timesMs...) {
		timestamp := ms
		if ms >= 0 {
			timestamp += s.beganMs
		}
		answer := s.lookUp(version, isolation, timestamp)
		if answer.Timestamp > 0 {
			answer.Timestamp = min(answer.Timestamp-s.beganMs, 1_000_000) // a marker has the broker's time
		}
		if s.b.Kafka && ms == latestTieredOffset && answer.Offset < s.lookUp(version, isolation, earliestOffset).Offset {
			answer.Offset, answer.LeaderEpoch = -1, -1 // Kafka still names the offset after it is deleted
		}
		s.note("ListOffsets v%d isolation %d for %d: %s offset %d time %d epoch %d", version, isolation, ms, codeName(answer.ErrorCode), answer.Offset, answer.Timestamp, answer.LeaderEpoch)
	}
}

// wantMaxTimestamp states a deliberate difference: Kafka looks for the largest timestamp in local segments only.
func (s *tieringScript) wantMaxTimestamp(offset, kafkasOffset int64) {
	s.t.Helper()
	if s.b.Kafka {
		offset = kafkasOffset
	}
	s.await(maxTimestampOffset, offset)
}

func (s *tieringScript) fetch(version int16, isolation int8, offset int64, maxBytes int32) *kmsg.FetchResponseTopicPartition {
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.FetchOffset, asked.PartitionMaxBytes = offset, maxBytes
	request := kmsg.NewPtrFetchRequest()
	request.Version, request.MaxWaitMillis, request.MinBytes, request.IsolationLevel = version, 100, 1, isolation
	request.Topics = []kmsg.FetchRequestTopic{{Topic: s.topic, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
	// A download may outlast the wait, and then the response is empty.
	for began := time.Now(); ; {
		answer := &exchange(s.t, s.conn, request).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		end := []int64{answer.HighWatermark, answer.LastStableOffset}[isolation]
		if answer.ErrorCode != 0 || len(answer.RecordBatches) > 0 || offset >= end || time.Since(began) > 30*time.Second {
			return answer
		}
	}
}

// noteFetch notes the first batch only, because either broker may end a response where it likes.
func (s *tieringScript) noteFetch(version int16, isolation int8, offset int64, maxBytes int32) {
	answer, first := s.fetch(version, isolation, offset, maxBytes), "nothing"
	if batches := headersOf(wholeBatches(answer.RecordBatches)); len(batches) > 0 {
		first = fmt.Sprintf("%d to %d", batches[0].baseOffset, batches[0].lastOffset())
	}
	s.note("Fetch v%d isolation %d of %d bytes at %d: %s %s, start %d stable %d end %d", version, isolation, maxBytes, offset,
		codeName(answer.ErrorCode), first, answer.LogStartOffset, answer.LastStableOffset, answer.HighWatermark)
}

// noteRecords notes what a consumer gets from an offset on.
func (s *tieringScript) noteRecords(isolation int8, from int64) {
	var read []string
	options := kgo.ProcessFetchPartitionOpts{Offset: from, IsolationLevel: []kgo.IsolationLevel{kgo.ReadUncommitted(), kgo.ReadCommitted()}[isolation]}
	for {
		fetched, next := kgo.ProcessFetchPartition(options, s.fetch(12, isolation, options.Offset, 1<<20), kgo.DefaultDecompressor(), nil)
		for _, record := range fetched.Records {
			read = append(read, fmt.Sprintf("%d=%.1s", record.Offset, record.Value))
		}
		if next == options.Offset {
			s.note("records with isolation %d from %d: %v, %v", isolation, from, read, fetched.Err)
			return
		}
		options.Offset = next
	}
}

func (s *tieringScript) noteSize() {
	request := &kmsg.DescribeLogDirsRequest{Version: 4, Topics: []kmsg.DescribeLogDirsRequestTopic{{Topic: s.topic, Partitions: []int32{0}}}}
	answer := exchange(s.t, s.conn, request).(*kmsg.DescribeLogDirsResponse).Dirs[0].Topics[0].Partitions[0]
	s.note("DescribeLogDirs: %d bytes, lag %d", answer.Size, answer.OffsetLag)
}

func (s *tieringScript) noteDeletion(offset int64) {
	request := &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 20_000, Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: s.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}}}}
	answer := exchange(s.t, s.conn, request).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0]
	s.note("DeleteRecords before %d: %s start %d", offset, codeName(answer.ErrorCode), answer.LowWatermark)
}

// tierThree makes a log of 20 records whose first 15 are only remote. The second segment has the largest timestamp.
func (s *tieringScript) tierThree() {
	s.create("remote.storage.enable=true local.retention.bytes=1")
	s.stage = "empty"
	s.noteOffsets(11, 0, maxTimestampOffset)
	s.writeSegments(1000)
	s.stage = "one local segment"
	s.noteOffsets(11, 0, maxTimestampOffset)
	s.writeSegments(9000, 3000, 4000)
	s.stage = "0 to 14 remote, 15 to 19 local"
	s.await(earliestLocalOffset, 15)
	s.wantMaxTimestamp(8, 18)
}

func (s *tieringScript) reads() {
	s.tierThree()
	for version := int16(1); version <= 11; version++ {
		s.noteOffsets(version, 0, 1001)
	}
	s.noteOffsets(11, 1, 0, 1000, 1100, 1101, 3050, 4100, 9001, 9100, 9101)
	for _, offset := range []int64{-1, 0, 1, 3, 4, 5, 14, 15, 20, 21} {
		s.noteFetch(12, 0, offset, 1<<20)
	}
	s.noteFetch(4, 0, 6, 1<<20)
	s.noteFetch(12, 1, 6, 1)
	s.noteRecords(0, 0)
	s.noteSize()
	request := &kmsg.OffsetForLeaderEpochRequest{Version: 4, ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
		{Topic: s.topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1}}}}}
	s.note("OffsetForLeaderEpoch: %+v", exchange(s.t, s.conn, request).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions)
}

// transactions has an aborted transaction over two remote segments, one whose marker is local, and an open one.
func (s *tieringScript) transactions() {
	s.create("remote.storage.enable=true local.retention.bytes=1")
	var written int64
	begin := func(name string) *kgo.Client {
		client := s.b.Client(s.t, kgo.TransactionalID(name), kgo.TransactionTimeout(5*time.Minute))
		must(s.t, client.BeginTransaction())
		must(s.t, client.ProduceSync(testContext(s.t), &kgo.Record{Topic: s.topic, Value: []byte(name), Timestamp: time.UnixMilli(s.beganMs)}).FirstErr())
		written++
		return client
	}
	end := func(client *kgo.Client, how kgo.TransactionEndTry) {
		must(s.t, client.EndTransaction(testContext(s.t), how))
		written++
		s.await(latestOffset, written)
	}
	segment := func(ms int64) { s.writeSegments(ms); written += 5 }
	segment(1000)
	x, y := begin("x"), begin("y") // 5 and 6
	segment(2000)
	end(x, kgo.TryAbort)
	end(y, kgo.TryCommit)
	z := begin("z") // 14
	segment(3000)
	segment(4000)
	s.stage = "a transaction is open from 14"
	s.await(earliestLocalOffset, 7)
	s.noteOffsets(11, 0, maxTimestampOffset, 3000)
	s.noteOffsets(11, 1, maxTimestampOffset, 2000, 3000)
	s.noteRecords(1, 0)
	end(z, kgo.TryAbort)
	s.stage = "it is aborted"
	s.await(earliestLocalOffset, 20)
	for _, from := range []int64{0, 5, 6, 12, 14, 15} {
		s.noteRecords(1, from)
		s.noteFetch(12, 1, from, 1)
	}
	s.noteRecords(0, 0)
	s.noteOffsets(11, 1, 2101)
}

func (s *tieringScript) deleteRecords() {
	s.tierThree()
	for _, offset := range []int64{21, 1, 0, 7, 10, 15, 17, -1} {
		s.stage = fmt.Sprint("deleted before ", offset)
		s.noteDeletion(offset)
		if offset == -1 {
			s.await(earliestLocalOffset, 20)
		}
		s.noteOffsets(11, 0, 0, 9000)
		for _, at := range []int64{max(offset, 1) - 1, max(offset, 0)} {
			s.noteFetch(12, 0, at, 1<<20)
		}
	}
}

// retention counts remote and local segments together.
func (s *tieringScript) retention() {
	s.create("remote.storage.enable=true local.retention.bytes=1")
	s.writeSegments(0, 1000, 2000, 3_000_000, 3_001_000)
	s.await(earliestLocalOffset, 20)
	for _, step := range []struct {
		configs string
		start   int64
	}{{"retention.bytes=2000000", 5}, {"retention.ms=1800000", 15}, {"retention.ms=1", 25}} {
		s.stage = step.configs
		s.alter(step.configs, false)
		s.await(earliestOffset, step.start)
		s.noteOffsets(11, 0, 0)
		s.noteFetch(12, 0, step.start-1, 1<<20)
		s.noteRecords(0, step.start)
	}
}

// idle shows that local.retention.ms also rolls and evicts the active segment.
func (s *tieringScript) idle() {
	s.create("remote.storage.enable=true local.retention.ms=1000")
	s.writeSegments(1000)
	s.stage = "all remote"
	s.await(earliestLocalOffset, 5)
	s.noteOffsets(11, 0, 0, 1001, 1101)
	s.wantMaxTimestamp(3, -1)
	s.noteRecords(0, 0)
	s.noteSize()
}

func (s *tieringScript) switches() {
	s.create("")
	s.writeSegments(1000, 2000)
	s.stage = "not tiered"
	s.noteOffsets(11, 0)
	s.stage = "uploaded and still local"
	s.alter("remote.storage.enable=true", false)
	s.await(latestTieredOffset, 4)
	s.noteOffsets(11, 0)
	s.noteSize()
	s.stage = "evicted"
	s.alter("local.retention.bytes=1", false)
	s.await(earliestLocalOffset, 5)
	for _, configs := range []string{"remote.storage.enable=false", "remote.storage.enable=", "cleanup.policy=compact", "remote.log.copy.disable=true",
		"remote.log.delete.on.disable=true", "remote.storage.enable=false remote.log.delete.on.disable=true cleanup.policy=compact", "retention.bytes=0"} {
		s.alter(configs, true)
	}
	s.stage = "copying is disabled"
	s.alter("remote.log.copy.disable=true local.retention.bytes=-2", false)
	s.noteOffsets(11, 0)
	s.noteRecords(0, 0)
	s.stage = "tiering is disabled"
	s.alter("remote.storage.enable=false remote.log.delete.on.disable=true", false)
	s.await(earliestOffset, 5)
	s.noteOffsets(11, 0, 0)
	s.noteFetch(12, 0, 0, 1<<20)
}

func (s *tieringScript) configs() {
	const tiered = "remote.storage.enable=true "
	s.stage = "configuration"
	s.create(tiered + "local.retention.ms=5000")
	for _, configs := range []string{
		tiered + "cleanup.policy=compact", tiered + "cleanup.policy=compact,delete", tiered + "cleanup.policy=delete", "remote.storage.enable=maybe",
		tiered + "local.retention.ms=-3", tiered + "local.retention.ms=-1", tiered + "local.retention.ms=-1 retention.ms=-1", tiered + "local.retention.ms=0",
		tiered + "local.retention.ms=2000 retention.ms=1000", tiered + "local.retention.ms=1000 retention.ms=1000", tiered + "local.retention.ms=1000 retention.ms=-1",
		tiered + "local.retention.bytes=-3", tiered + "local.retention.bytes=-1", tiered + "local.retention.bytes=-1 retention.bytes=1000", tiered + "local.retention.bytes=2000 retention.bytes=1000",
		"local.retention.ms=2000 retention.ms=1000", "local.retention.ms=1000 cleanup.policy=compact", "remote.log.copy.disable=true", "remote.log.delete.on.disable=true",
		tiered + "remote.log.copy.disable=true", tiered + "remote.log.copy.disable=true local.retention.ms=1000", tiered + "remote.log.copy.disable=true local.retention.ms=1000 retention.ms=1000",
		tiered + "remote.log.copy.disable=true local.retention.bytes=1000", tiered + "cleanup.policy=",
	} {
		answers, err := s.b.Admin(s.t).ValidateCreateTopics(testContext(s.t), 1, 1, configMap(configs), "refused")
		must(s.t, err)
		s.note("create with %s: %v", configs, answers["refused"].Err)
		s.alter(configs, true)
	}
	admin := s.b.Admin(s.t)
	topic, err := admin.DescribeTopicConfigs(testContext(s.t), s.topic)
	must(s.t, err)
	s.noteConfigs(topic[0], "remote.storage.enable", "local.retention.ms", "local.retention.bytes", "remote.log.copy.disable", "remote.log.delete.on.disable")
	metadata, err := admin.BrokerMetadata(testContext(s.t))
	must(s.t, err)
	broker, err := admin.DescribeBrokerConfigs(testContext(s.t), metadata.Brokers[0].NodeID)
	must(s.t, err)
	s.noteConfigs(broker[0], "remote.log.storage.system.enable", "log.local.retention.ms", "log.local.retention.bytes", "remote.fetch.max.wait.ms", "remote.list.offsets.request.timeout.ms")
}

func (s *tieringScript) noteConfigs(resource kadm.ResourceConfig, keys ...string) {
	must(s.t, resource.Err)
	described := map[string]string{}
	for _, config := range resource.Configs {
		text := fmt.Sprintf("%s from %v, synonyms", config.MaybeValue(), config.Source)
		for _, synonym := range config.Synonyms {
			text += fmt.Sprintf(" %s=%s", synonym.Key, quoted(synonym.Value))
		}
		described[config.Key] = text
	}
	for _, key := range keys {
		s.note("DescribeConfigs %s: %s", key, described[key])
	}
}
