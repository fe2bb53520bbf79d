//go:build overload

package overload

import (
	"encoding/binary"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/bench/driver"
	"kaas/e2e/process"
	"kaas/internal/crc32c"
)

// loadPatience is how long a client of a load may wait for its turn.
const loadPatience = 5 * time.Minute

// client is one connection. It never reconnects or retries, so it hides no failure.
type client struct{ *driver.Caller }

func (c *container) client() client {
	caller, err := driver.Dial(c.Address)
	process.Must(c.t, err)
	c.t.Cleanup(func() { _ = caller.Close() }) // its load may have closed it
	return client{caller}
}

func ask[R kmsg.Response](c client, request kmsg.Request) (R, error) {
	response, err := c.Ask(request, loadPatience)
	typed, _ := response.(R)
	return typed, err
}

// discardResponse reads one response without keeping it, and returns its size.
func discardResponse(conn net.Conn) (int64, error) {
	var size int32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return 0, err
	}
	return io.CopyN(io.Discard, conn, int64(size))
}

// batchOf builds a batch. A producerID of -1 means no idempotence.
func batchOf(producerID int64, sequence int32, records ...kmsg.Record) []byte {
	now := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{
		Magic: 2, FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: producerID, ProducerEpoch: int16(min(producerID, 0)), FirstSequence: sequence,
		NumRecords: int32(len(records)), LastOffsetDelta: int32(len(records) - 1),
	}
	for i, record := range records {
		record.OffsetDelta = int32(i)
		record.Length = int32(len(record.AppendTo(nil)) - 1)
		batch.Records = record.AppendTo(batch.Records)
	}
	raw := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-12))
	binary.BigEndian.PutUint32(raw[17:], crc32c.Sum(raw[21:]))
	return raw
}

// produceRequest sends the batch to each of the first partitions of the topic.
func produceRequest(topic string, partitions int32, batch []byte) *kmsg.ProduceRequest {
	entry := kmsg.ProduceRequestTopic{Topic: topic}
	for p := range partitions {
		entry.Partitions = append(entry.Partitions,
			kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
	}
	return &kmsg.ProduceRequest{
		Version: 9, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{entry},
	}
}

// produce returns the batch's offset in the first partition.
func (c client) produce(topic string, partitions int32, batch []byte) (int64, error) {
	response, err := ask[*kmsg.ProduceResponse](c, produceRequest(topic, partitions, batch))
	if err != nil {
		return 0, err
	}
	for _, p := range response.Topics[0].Partitions {
		if p.ErrorCode != 0 {
			return 0, kerr.ErrorForCode(p.ErrorCode)
		}
	}
	return response.Topics[0].Partitions[0].BaseOffset, nil
}

func (c client) initProducer(transactionalID *string) (int64, error) {
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionalID = transactionalID
	request.TransactionTimeoutMillis = 600_000
	request.Version = 4
	response, err := ask[*kmsg.InitProducerIDResponse](c, request)
	if err != nil {
		return 0, err
	}
	return response.ProducerID, kerr.ErrorForCode(response.ErrorCode)
}

// commit stores the offset for the first partition of the bystander's topic.
func (c client) commit(request kmsg.OffsetCommitRequest, offset int64, metadata string) error {
	request.Version = 8
	request.Topics = []kmsg.OffsetCommitRequestTopic{{
		Topic:      bystanderName,
		Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, Metadata: &metadata}},
	}}
	response, err := ask[*kmsg.OffsetCommitResponse](c, &request)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

// fetchRequest reads the first partitions of a topic from one offset, and asks for no session.
func fetchRequest(topic string, partitions int32, offset int64) *kmsg.FetchRequest {
	request := kmsg.NewPtrFetchRequest()
	request.Version = 12
	request.MinBytes = 1
	request.Topics = []kmsg.FetchRequestTopic{{Topic: topic}}
	for p := range partitions {
		entry := kmsg.NewFetchRequestTopicPartition()
		entry.Partition = p
		entry.FetchOffset = offset
		entry.PartitionMaxBytes = 1
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, entry)
	}
	return request
}

// firstBatch returns the first batch at or after the offset in the topic's first partition.
func (c client) firstBatch(topic string, offset int64) (batch kmsg.RecordBatch, err error) {
	response, err := ask[*kmsg.FetchResponse](c, fetchRequest(topic, 1, offset))
	if err != nil {
		return batch, err
	}
	partition := response.Topics[0].Partitions[0]
	if partition.ErrorCode != 0 {
		return batch, kerr.ErrorForCode(partition.ErrorCode)
	}
	err = batch.ReadFrom(partition.RecordBatches)
	return batch, err
}
