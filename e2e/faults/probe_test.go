//go:build faults

package faults

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/e2e/faults/history"
)

const pipelineGroup = "pipeline"

// groups have no members. The probes commit their offset for direct-0.
var groups = []string{"group-a", "group-b", "group-c", "group-d"}

// view is what one broker has last said about the cluster.
type view struct {
	asked        time.Duration
	brokers      int
	leaders      map[history.Partition]int32
	coordinators map[string]int32
}

func (l *load) view(b *brokerService) view {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.views[b.id]
}

// probe is a client that talks to one broker only, believes what that broker says, and never retries.
// An ordinary client soon leaves a deposed leader; a probe stays and gives it every chance to do harm.
type probe struct {
	*load
	broker *brokerService
	name   string
	to     *kgo.Broker
	random *rand.Rand
	writes int
}

// startProbes starts one probe for each kind of request, so that each kind waits in the sockets of a
// broker that is stopped.
func (l *load) startProbes(b *brokerService) {
	for i, kind := range []struct {
		pace time.Duration
		step func(*probe) error
	}{
		{200 * time.Millisecond, (*probe).refreshView}, // failovers are timed by it
		{l.pace * 30 * time.Millisecond, (*probe).append},
		{l.pace * 80 * time.Millisecond, (*probe).readEndOffset},
		{l.pace * 80 * time.Millisecond, (*probe).commitOffset},
		{l.pace * 50 * time.Millisecond, (*probe).fetchOffsets},
	} {
		name := fmt.Sprintf("probe-%d-%d", b.id, i)
		client := l.client(name, kgo.SeedBrokers(b.address), kgo.RequestTimeoutOverhead(time.Minute), kgo.WithLogger(nil))
		p := &probe{load: l, broker: b, name: name, to: client.SeedBrokers()[0], random: l.random(100 + 10*uint64(b.id) + uint64(i))}
		l.writers.Go(func() {
			defer client.Close()
			for last := ""; pause(l.writing, kind.pace); {
				if err := kind.step(p); err != nil && err.Error() != last {
					last = err.Error()
					l.trace("%s: %v", name, err)
				}
			}
		})
	}
}

func (p *probe) refreshView() error {
	v := view{asked: p.now(), leaders: map[history.Partition]int32{}, coordinators: map[string]int32{}}
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(p.ctx, p.to)
	if err != nil {
		return err
	}
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKeys = append([]string{pipelineGroup}, groups...)
	found, err := find.RequestWith(p.ctx, p.to)
	if err != nil {
		return err
	}
	for _, coordinator := range found.Coordinators {
		if coordinator.ErrorCode == 0 {
			v.coordinators[coordinator.Key] = coordinator.NodeID
		}
	}
	v.brokers = len(metadata.Brokers)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, topic := range metadata.Topics {
		for _, answer := range topic.Partitions {
			if answer.Leader < 0 {
				continue
			}
			partition := history.Partition{Topic: *topic.Topic, Index: answer.Partition}
			v.leaders[partition] = answer.Leader
			if log := p.history.Logs[partition]; log != nil {
				log.Leaders = append(log.Leaders, history.Leader{Broker: p.broker.id, Leader: answer.Leader, Epoch: answer.LeaderEpoch})
			}
		}
	}
	p.views[p.broker.id] = v
	return nil
}

// pickOwn returns a random one of the candidates that owners gives to the probe's broker.
func pickOwn[K comparable](p *probe, owners map[K]int32, candidates []K) (K, bool) {
	for _, i := range p.random.Perm(len(candidates)) {
		if owner, ok := owners[candidates[i]]; ok && owner == p.broker.id {
			return candidates[i], true
		}
	}
	return *new(K), false
}

func appendActivity(partition history.Partition, broker int32) string {
	return fmt.Sprintf("produce to %v on broker %d", partition, broker)
}

func (p *probe) append() error {
	partition, ok := pickOwn(p, p.view(p.broker).leaders, partitionsOf(direct))
	if !ok {
		return nil
	}
	p.writes++
	return p.appendTo(partition, fmt.Sprint(p.name, "/", p.writes))
}

// appendTo writes one record with acks=all. Its id is both the key and the value.
func (p *probe) appendTo(partition history.Partition, id string) error {
	request := kmsg.NewPtrProduceRequest()
	request.TimeoutMillis = 30_000
	request.Topics = []kmsg.ProduceRequestTopic{{Topic: partition.Topic, TopicID: p.topicIDs[partition.Topic],
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition.Index, Records: batchOf(id)}}}}
	acked := p.beginWrite(partition, history.Write{ID: id, Key: id}, "produce to "+partition.String(), appendActivity(partition, p.broker.id), fmt.Sprint("produce on broker ", p.broker.id))
	response, err := request.RequestWith(p.ctx, p.to)
	if err != nil {
		return err
	}
	answer := response.Topics[0].Partitions[0]
	if answer.ErrorCode == 0 {
		acked(answer.BaseOffset)
	}
	return kerr.ErrorForCode(answer.ErrorCode)
}

// batchOf encodes a batch with one record and no producer id.
func batchOf(id string) []byte {
	record := kmsg.Record{Key: []byte(id), Value: []byte(id)}
	record.Length = int32(len(record.AppendTo(nil)) - 1) // a length of 0 takes one byte
	now := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 1, Records: record.AppendTo(nil),
	}
	const lengthAt, epochAt, crcAt, attributesAt = 8, 12, 17, 21
	encoded := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(encoded[lengthAt:], uint32(len(encoded)-epochAt))
	binary.BigEndian.PutUint32(encoded[crcAt:], crc32.Checksum(encoded[attributesAt:], crc32.MakeTable(crc32.Castagnoli)))
	return encoded
}

// The timestamps with which ListOffsets asks for the ends of a log.
const latest, earliest = -1, -2

func listOffset(ctx context.Context, to kmsg.Requestor, partition history.Partition, timestamp int64) (offset int64, epoch int32, err error) {
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: partition.Topic,
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: partition.Index, CurrentLeaderEpoch: -1, Timestamp: timestamp}}}}
	response, err := request.RequestWith(ctx, to)
	if err != nil {
		return 0, 0, err
	}
	answer := response.Topics[0].Partitions[0]
	return answer.Offset, answer.LeaderEpoch, kerr.ErrorForCode(answer.ErrorCode)
}

func (p *probe) readEndOffset() error {
	partition, ok := pickOwn(p, p.view(p.broker).leaders, partitionsOf(direct))
	if !ok {
		return nil
	}
	call := p.now()
	offset, epoch, err := listOffset(p.ctx, p.to, partition, latest)
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	log := p.history.Logs[partition]
	log.EndOffsets = append(log.EndOffsets, history.EndOffset{Span: history.Span{Call: call, Return: p.now()}, Offset: offset, Epoch: epoch})
	return nil
}

func (p *probe) commitOffset() error {
	group, ok := pickOwn(p, p.view(p.broker).coordinators, groups)
	if !ok {
		return nil
	}
	op := history.OffsetOp{Span: history.Span{Call: p.now()}, Commit: true, Offset: p.nextOffset.Add(1), Broker: p.broker.id}
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group = group
	request.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: direct, TopicID: p.topicIDs[direct],
		Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: op.Offset, LeaderEpoch: -1}}}}
	response, err := request.RequestWith(p.ctx, p.to)
	if err == nil {
		err = kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
	}
	op.Return, op.Acked = p.now(), err == nil
	if op.Acked {
		p.noteSuccess("commit in "+group, op.Call)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.history.Offsets[group] = append(p.history.Offsets[group], op)
	return err
}

func (p *probe) fetchOffsets() error {
	group, ok := pickOwn(p, p.view(p.broker).coordinators, append([]string{pipelineGroup}, groups...))
	if !ok {
		return nil
	}
	return p.recordOffsets(p.to, p.broker.id, group)
}

// recordOffsets fetches the committed offsets of a group and adds them to the history.
func (l *load) recordOffsets(to kmsg.Requestor, broker int32, group string) error {
	topic, indexes := direct, []int32{0}
	if group == pipelineGroup {
		topic, indexes = ledger, nil
		for index := range partitionCounts[ledger] {
			indexes = append(indexes, index)
		}
	}
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Groups = []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1,
		Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: topic, TopicID: l.topicIDs[topic], Partitions: indexes}}}}
	call := l.now()
	response, err := request.RequestWith(l.ctx, to)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(response.Groups[0].ErrorCode); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, answer := range response.Groups[0].Topics[0].Partitions {
		op := history.OffsetOp{Span: history.Span{Call: call, Return: l.now()}, Offset: answer.Offset, Broker: broker}
		switch name := pipelineOffset(answer.Partition); {
		case answer.ErrorCode != 0:
			err = kerr.ErrorForCode(answer.ErrorCode)
		case group == pipelineGroup:
			l.history.PipelineOffsets[name] = append(l.history.PipelineOffsets[name], op)
		default:
			l.history.Offsets[group] = append(l.history.Offsets[group], op)
		}
	}
	return err
}

func pipelineOffset(index int32) string { return fmt.Sprintf("%s/%s-%d", pipelineGroup, ledger, index) }
