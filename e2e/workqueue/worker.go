package workqueue

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/e2e/faults/history"
	"kaas/internal/clock"
)

// worker is a share consumer that sends each request once, so it knows when a fetch began and what became of an
// acknowledgement. It joins no group, since leaders do not ask for that.
type worker struct {
	*Queue
	name, member string
	random       *rand.Rand
	to           *kgo.Broker
	nodeID       int32
	topicID      [16]byte
	partitions   []int32
	epoch        int32              // of the share session; 0 opens one
	held         []history.Delivery // to be acknowledged, in the order of their offsets
}

// Work consumes from the partitions that the client's first seed broker, nodeID, claims to lead, until the context ends.
// It stays with that broker when it is deposed.
func (q *Queue) Work(ctx context.Context, name string, client *kgo.Client, nodeID int32) {
	id := uuid.New()
	w := &worker{Queue: q, name: name, member: base64.RawURLEncoding.EncodeToString(id[:]), to: client.SeedBrokers()[0], nodeID: nodeID}
	w.random = q.newRandom(name)
	for last := ""; clock.Sleep(ctx, q.Pace); {
		err := w.step(ctx)
		if err == nil {
			continue
		}
		if w.epoch = 0; err.Error() != last {
			last = err.Error()
			q.Trace("%s: %v", name, err)
		}
		w.abandon()
	}
	w.abandon()
}

func (w *worker) abandon() {
	for _, d := range w.held {
		d.Ack = history.NoAck
		w.Note(d)
	}
	w.held = nil
}

func (w *worker) step(ctx context.Context) error {
	led, err := w.led(ctx)
	switch {
	case err != nil:
		return err
	case w.epoch > 0 && !slices.Equal(led, w.partitions):
		return fmt.Errorf("the partitions have changed to %v", led)
	case len(led) == 0:
		return errors.New("the broker leads no partition")
	}
	if w.partitions = led; len(w.held) > 0 && w.random.IntN(2) == 0 {
		return w.acknowledge(ctx)
	}
	return w.fetch(ctx)
}

func (w *worker) led(ctx context.Context) (partitions []int32, err error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &w.Topic}}
	response, err := request.RequestWith(ctx, w.to)
	if err != nil {
		return nil, err
	}
	topic := response.Topics[0]
	w.topicID = topic.TopicID
	for _, partition := range topic.Partitions {
		if partition.Leader == w.nodeID {
			partitions = append(partitions, partition.Partition)
		}
	}
	slices.Sort(partitions)
	return partitions, kerr.ErrorForCode(topic.ErrorCode)
}

type ackBatch = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

// batches returns the acknowledgements of a partition, with one batch for each run of offsets.
func (w *worker) batches(partition int32) (batches []ackBatch) {
	for _, d := range w.held {
		if d.Partition != partition {
			continue
		}
		if len(batches) == 0 || batches[len(batches)-1].LastOffset != d.Offset-1 {
			batches = append(batches, ackBatch{FirstOffset: d.Offset})
		}
		last := &batches[len(batches)-1]
		last.LastOffset, last.AcknowledgeTypes = d.Offset, append(last.AcknowledgeTypes, int8(d.Ack))
	}
	return batches
}

// settle notes the acknowledgements that were sent, with the error code of the response and those of its partitions.
func (w *worker) settle(code int16, codes map[int32]int16) {
	for _, d := range w.held {
		own, answered := codes[d.Partition]
		switch d.Answered = w.Now(); {
		case code == kerr.ShareSessionNotFound.Code, code == kerr.InvalidShareSessionEpoch.Code, own == kerr.InvalidRecordState.Code:
			d.Outcome = history.Refused
		case code == 0 && answered && own == 0:
			d.Outcome = history.Confirmed
		}
		w.Note(d)
	}
	w.held = nil
	w.epoch++
}

func (w *worker) acknowledge(ctx context.Context) error {
	topic := kmsg.ShareAcknowledgeRequestTopic{TopicID: w.topicID}
	for _, partition := range w.partitions {
		asked := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: partition}
		for _, batch := range w.batches(partition) {
			asked.AcknowledgementBatches = append(asked.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(batch))
		}
		if len(asked.AcknowledgementBatches) > 0 {
			topic.Partitions = append(topic.Partitions, asked)
		}
	}
	request := &kmsg.ShareAcknowledgeRequest{GroupID: &w.Group, MemberID: &w.member, ShareSessionEpoch: w.epoch, Topics: []kmsg.ShareAcknowledgeRequestTopic{topic}}
	response, err := request.RequestWith(ctx, w.to)
	if err != nil {
		w.settle(0, nil)
		return err
	}
	codes := map[int32]int16{}
	for _, topic := range response.Topics {
		for _, partition := range topic.Partitions {
			codes[partition.Partition] = partition.ErrorCode
		}
	}
	w.settle(response.ErrorCode, codes)
	return kerr.ErrorForCode(response.ErrorCode)
}

func (w *worker) fetch(ctx context.Context) error {
	topic := kmsg.ShareFetchRequestTopic{TopicID: w.topicID}
	for _, partition := range w.partitions {
		topic.Partitions = append(topic.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: partition, AcknowledgementBatches: w.batches(partition)})
	}
	request := &kmsg.ShareFetchRequest{GroupID: &w.Group, MemberID: &w.member, ShareSessionEpoch: w.epoch, MaxWaitMillis: 200, MinBytes: 1, MaxBytes: 1 << 20,
		MaxRecords: 1 + w.random.Int32N(100), BatchSize: 50, ShareAcquireMode: int8(w.random.IntN(2)), Topics: []kmsg.ShareFetchRequestTopic{topic}}
	asked := w.Now()
	response, err := request.RequestWith(ctx, w.to)
	if err != nil {
		w.settle(0, nil)
		return err
	}
	var partitions []kmsg.ShareFetchResponseTopicPartition
	for _, topic := range response.Topics {
		partitions = append(partitions, topic.Partitions...)
	}
	codes := map[int32]int16{}
	for _, partition := range partitions {
		codes[partition.Partition] = partition.AcknowledgeErrorCode
	}
	w.settle(response.ErrorCode, codes)
	for _, partition := range partitions {
		if err := errors.Join(kerr.ErrorForCode(partition.ErrorCode), w.receive(partition, asked)); err != nil {
			w.Trace("%s: partition %d: %v", w.name, partition.Partition, err)
		}
	}
	return kerr.ErrorForCode(response.ErrorCode)
}

// receive decides about each acquired offset. One without a readable record gets no ID, which the check reports.
func (w *worker) receive(partition kmsg.ShareFetchResponseTopicPartition, asked time.Duration) error {
	fetched, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &kmsg.FetchResponseTopicPartition{RecordBatches: partition.Records}, kgo.DefaultDecompressor(), nil)
	ids := map[int64]string{}
	for _, record := range fetched.Records {
		ids[record.Offset] = ID(record)
	}
	for _, acquired := range partition.AcquiredRecords {
		for offset := acquired.FirstOffset; offset <= acquired.LastOffset; offset++ {
			d := history.Delivery{Consumer: w.name, Partition: partition.Partition, Offset: offset, ID: ids[offset], Count: int32(acquired.DeliveryCount), Asked: asked}
			if d.Ack = choose(w.random, d.Count, true); d.Ack == history.NoAck {
				w.Note(d)
			} else {
				w.held = append(w.held, d)
			}
		}
	}
	return fetched.Err
}
