package loss

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/cmd/kaas/cli"
	"kaas/codec/offsetgap"
)

// extent says which records of each partition a loss takes. Without one of the first four fields, as
// for compaction, only reading the records could tell.
type extent struct {
	whole    bool
	remote   bool // those that are only in the bucket
	maxAgeMs *int64
	maxBytes *int64

	tiered bool
}

func (e extent) measurable() bool {
	return e.whole || e.remote || e.maxAgeMs != nil || e.maxBytes != nil
}

// The special timestamps of ListOffsets.
const (
	latest        = -1
	earliest      = -2
	earliestLocal = -4
)

type partition struct {
	topic string
	id    int32
}

// lookup asks for the offsets of a topic's partitions at a timestamp.
type lookup struct {
	topic     string
	timestamp int64
}

// survey is what the brokers have told about the topics of some losses.
type survey struct {
	client     *kgo.Client
	nowMs      int64
	partitions map[string][]int32
	offsets    map[lookup]map[int32]int64
	sizes      map[partition]int64 // on the volume
	gaps       map[partition]offsetgap.List
}

// Estimate sets Records and Bytes of the losses that Find has returned, where the caller may see them.
//
// The figures are what the new limit no longer protects. Retention deletes whole segments, so some of
// it can stay longer. Records are counted by offsets without gaps, and each is taken to have the
// average size.
func Estimate(ctx context.Context, s *cli.Session, losses []Loss) error {
	v := &survey{
		client: s.Client(), nowMs: time.Now().UnixMilli(), partitions: map[string][]int32{},
		offsets: map[lookup]map[int32]int64{}, sizes: map[partition]int64{},
		gaps: map[partition]offsetgap.List{},
	}
	wanted := map[string][]int64{}
	for _, loss := range losses {
		if loss.Topic != "" && loss.extent.measurable() {
			v.want(wanted, loss)
		}
	}
	if len(wanted) == 0 {
		return nil
	}
	err := v.listPartitions(ctx, wanted)
	if err == nil && len(v.partitions) > 0 {
		err = errors.Join(v.listOffsets(ctx, wanted), v.listSizes(ctx))
	}
	for i := range losses {
		if losses[i].extent.measurable() {
			v.fill(&losses[i])
		}
	}
	if err != nil {
		return fmt.Errorf("cannot estimate the data that would be deleted: %w", err)
	}
	return nil
}

// want adds the timestamps that a loss needs to those of its topic.
func (v *survey) want(wanted map[string][]int64, loss Loss) {
	timestamps := []int64{earliest, latest}
	if loss.extent.tiered {
		timestamps = append(timestamps, earliestLocal)
	}
	if loss.extent.maxAgeMs != nil {
		timestamps = append(timestamps, v.cutoff(loss.extent))
	}
	for _, timestamp := range timestamps {
		if at := (lookup{loss.Topic, timestamp}); v.offsets[at] == nil {
			v.offsets[at] = map[int32]int64{}
			wanted[loss.Topic] = append(wanted[loss.Topic], timestamp)
		}
	}
}

func (v *survey) cutoff(e extent) int64 { return max(v.nowMs-*e.maxAgeMs, 0) }

func (v *survey) listPartitions(ctx context.Context, wanted map[string][]int64) error {
	request := kmsg.NewPtrMetadataRequest()
	for topic := range wanted {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	response, err := request.RequestWith(ctx, v.client)
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		if t.ErrorCode != 0 || t.Topic == nil {
			continue
		}
		for _, p := range t.Partitions {
			v.partitions[*t.Topic] = append(v.partitions[*t.Topic], p.Partition)
		}
	}
	return nil
}

// listOffsets works in rounds, because a request may name each partition only once.
func (v *survey) listOffsets(ctx context.Context, wanted map[string][]int64) error {
	for round := 0; ; round++ {
		request := kmsg.NewPtrListOffsetsRequest()
		for topic, ids := range v.partitions {
			if round >= len(wanted[topic]) {
				continue
			}
			t := kmsg.ListOffsetsRequestTopic{Topic: topic}
			for _, id := range ids {
				p := kmsg.NewListOffsetsRequestTopicPartition()
				p.Partition, p.Timestamp = id, wanted[topic][round]
				if p.Timestamp == latest {
					p.UnknownTags.Set(offsetgap.Tag, nil)
				}
				t.Partitions = append(t.Partitions, p)
			}
			request.Topics = append(request.Topics, t)
		}
		if len(request.Topics) == 0 {
			return nil
		}
		err := v.send(ctx, request, func(response kmsg.Response) {
			for _, t := range response.(*kmsg.ListOffsetsResponse).Topics {
				for _, p := range t.Partitions {
					gaps, err := cli.GapsIn(&p)
					if p.ErrorCode != 0 || err != nil || round >= len(wanted[t.Topic]) {
						continue // the figures stay unknown
					}
					v.offsets[lookup{t.Topic, wanted[t.Topic][round]}][p.Partition] = p.Offset
					if gaps != nil {
						v.gaps[partition{t.Topic, p.Partition}] = gaps
					}
				}
			}
		})
		if err != nil {
			return err
		}
	}
}

func (v *survey) listSizes(ctx context.Context) error {
	request := kmsg.NewPtrDescribeLogDirsRequest()
	for topic, ids := range v.partitions {
		request.Topics = append(request.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: topic, Partitions: ids})
	}
	return v.send(ctx, request, func(response kmsg.Response) {
		for _, dir := range response.(*kmsg.DescribeLogDirsResponse).Dirs {
			for _, t := range dir.Topics {
				for _, p := range t.Partitions {
					if at := (partition{t.Topic, p.Partition}); !p.IsFuture {
						v.sizes[at] = max(v.sizes[at], p.Size)
					}
				}
			}
		}
	})
}

// send passes on the response of each broker. A Kafka error, such as a denial or a partition without a
// leader, only leaves figures unknown.
func (v *survey) send(ctx context.Context, request kmsg.Request, take func(kmsg.Response)) (err error) {
	for _, shard := range v.client.RequestSharded(ctx, request) {
		if shard.Err == nil {
			take(shard.Resp)
		} else if _, refused := errors.AsType[*kerr.Error](shard.Err); !refused {
			err = shard.Err
		}
	}
	return err
}

// fill sets a figure only if it is known for every partition.
func (v *survey) fill(loss *Loss) {
	ids := v.partitions[loss.Topic]
	if len(ids) == 0 {
		return
	}
	loss.Records, loss.Bytes = new(int64), new(int64)
	add := func(sum, part *int64) *int64 {
		if sum == nil || part == nil {
			return nil
		}
		return new(*sum + *part)
	}
	for _, id := range ids {
		records, bytes := v.measure(partition{loss.Topic, id}, loss.extent)
		loss.Records, loss.Bytes = add(loss.Records, records), add(loss.Bytes, bytes)
	}
}

func (v *survey) measure(p partition, e extent) (records, bytes *int64) {
	known := true
	offsetAt := func(timestamp int64) int64 {
		offset, found := v.offsets[lookup{p.topic, timestamp}][p.id]
		known = known && found
		return offset
	}
	start, end := offsetAt(earliest), offsetAt(latest)
	localStart, firstKept := start, end
	if e.tiered {
		localStart = max(offsetAt(earliestLocal), start)
	}
	if e.remote {
		firstKept = localStart
	} else if e.maxAgeMs != nil {
		if offset := offsetAt(v.cutoff(e)); offset >= 0 { // otherwise no record is that new
			firstKept = min(offset, end)
		}
	}
	if !known {
		return nil, nil
	}
	between := func(from, to int64) int64 { return max(to-from, 0) - v.gaps[p].Count(from, to) }
	count, localCount := between(start, firstKept), between(localStart, end)
	size, sized := v.sizes[p]
	switch {
	case count == 0:
		return new(int64), new(int64)
	case (!sized || size == 0 || localCount == 0) && e.maxBytes != nil:
		return nil, nil
	case !sized || size == 0 || localCount == 0:
		return &count, nil
	}
	// The brokers report only the bytes on the volume, so those in the bucket are extrapolated.
	lostBytes := float64(size) * (float64(count) / float64(localCount))
	if e.maxBytes != nil {
		surplus := max(lostBytes-float64(*e.maxBytes), 0)
		count, lostBytes = int64(float64(count)*surplus/lostBytes), surplus
	}
	return &count, new(int64(lostBytes))
}
