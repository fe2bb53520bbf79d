package broker

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
)

// A partition that is named several times is written to and answered once, as it is named last; the others are not touched
// by that. Recorded from Apache Kafka 4.4.
func TestProduceNamesAPartitionTwice(t *testing.T) {
	t.Parallel()
	for _, apart := range []bool{false, true} { // in one element of the topic, or each in its own
		for _, many := range []bool{false, true} { // which are found in another way than few
			for _, version := range []int16{3, 8, 9, 12, 13} {
				b := newDataBroker(t, testTopics{"t": 40, "u": 2})
				ids := map[string][16]byte{"t": topicIDOf(t, b, "t"), "u": topicIDOf(t, b, "u")}
				request := kmsg.NewPtrProduceRequest()
				request.Version, request.Acks, request.TimeoutMillis = version, -1, 10_000
				name := func(topic string, index int32, value string) {
					at := slices.IndexFunc(request.Topics, func(t kmsg.ProduceRequestTopic) bool { return t.Topic == topic })
					if at < 0 || apart {
						one := kmsg.NewProduceRequestTopic()
						one.Topic, one.TopicID = topic, ids[topic]
						request.Topics, at = append(request.Topics, one), len(request.Topics)
					}
					one := kmsg.NewProduceRequestTopicPartition()
					one.Partition, one.Records = index, testBatch(value)
					request.Topics[at].Partitions = append(request.Topics[at].Partitions, one)
				}
				want := map[string]string{"t-0": "third", "t-1": "other", "u-0": "elsewhere"}
				name("t", 0, "first")
				name("t", 1, "other")
				name("u", 0, "elsewhere")
				name("t", 0, "second")
				if many {
					for i := range int32(30) {
						name("t", i+5, fmt.Sprint(i))
						want[fmt.Sprint("t-", i+5)] = fmt.Sprint(i)
					}
				}
				name("t", 0, "third")
				response := receive[*kmsg.ProduceResponse](t, request, send(t, b, testConnection(), request))
				answered := 0
				for _, topic := range response.Topics {
					if len(topic.Partitions) == 0 {
						t.Fatalf("v%d: a topic without partitions", version)
					}
					for _, p := range topic.Partitions {
						if answered++; p.ErrorCode != 0 || p.BaseOffset != 0 {
							t.Fatalf("v%d: %+v", version, p)
						}
					}
				}
				if answered != len(want) {
					t.Fatalf("v%d: %d partitions are answered, want %d", version, answered, len(want))
				}
				for _, topic := range []string{"t", "u"} {
					for i, p := range b.catalog.Topic(topic).Partitions {
						got := ""
						if p.Log.LogEndOffset() > 0 {
							values, _ := valuesOf(t, fetchNow(t, b, fetchSpec{version: 11, topic: topic, partitions: map[int32]int64{int32(i): 0}, epoch: -1, minBytes: 1}).Topics[0].Partitions[0].RecordBatches)
							got = fmt.Sprint(values)
						}
						if value, written := want[fmt.Sprint(topic, "-", i)]; written && got != "["+value+"]" || !written && got != "" {
							t.Fatalf("v%d: %s-%d has %s, want %q", version, topic, i, got, value)
						}
					}
				}
			}
		}
	}
}

// Transactional batches of one request come from one producer, else nothing of it is looked at. Recorded from Apache Kafka 4.4.
func TestProduceOfSeveralTransactionalProducers(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 4})
	build := func(id int64, epoch int16, transactional bool) []byte {
		return buildBatch(batch.Builder{Transactional: transactional, HasProducer: true, ProducerID: id, ProducerEpoch: epoch}, "x")
	}
	for _, other := range [][]byte{build(6, 0, true), build(5, 1, true)} {
		request := produceOne(t, b, 12, -1, "t", 0, build(5, 0, true))
		id := "id"
		request.TransactionID = &id
		for i, records := range [][]byte{other, build(7, 0, false), testBatch("plain")} {
			one := kmsg.NewProduceRequestTopicPartition()
			one.Partition, one.Records = int32(i+1), records
			request.Topics[0].Partitions = append(request.Topics[0].Partitions, one)
		}
		response := receive[*kmsg.ProduceResponse](t, request, send(t, b, testConnection(), request))
		for _, p := range response.Topics[0].Partitions {
			if p.ErrorCode != kerr.InvalidProducerIDMapping.Code || p.BaseOffset != -1 || p.LogStartOffset != -1 ||
				p.ErrorMessage == nil || *p.ErrorMessage != "Transactional records contained more than one producer ID" {
				t.Fatalf("%+v", p)
			}
			if end := b.catalog.Topic("t").Partitions[p.Partition].Log.LogEndOffset(); end != 0 {
				t.Fatalf("partition %d: %d records were appended", p.Partition, end)
			}
		}
	}
}
