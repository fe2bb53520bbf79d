package driver

import (
	"context"
	"fmt"
	"hash/maphash"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Ends are the high watermarks of a topic, by partition.
type Ends []int64

// Records is how many there are in a topic whose offsets start at 0 and have no gaps.
func (e Ends) Records() (sum int64) {
	for _, end := range e {
		sum += end
	}
	return sum
}

// EndsOf asks one broker. A partition that it does not serve yet counts as empty.
func EndsOf(c *Caller, topic string, partitions int) (Ends, error) {
	const latest = -1
	request := kmsg.NewPtrListOffsetsRequest()
	request.SetVersion(4)
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic}}
	for p := range partitions {
		asked := kmsg.NewListOffsetsRequestTopicPartition()
		asked.Partition, asked.Timestamp = int32(p), latest
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, asked)
	}
	answer, err := c.Ask(request, 0)
	if err != nil {
		return nil, err
	}
	ends := make(Ends, partitions)
	for _, t := range answer.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				ends[p.Partition] = p.Offset
			}
		}
	}
	return ends, nil
}

// AwaitRecords polls until a topic has at least so many records, and returns how many it has.
// It gives up when none has arrived for Patience.
func AwaitRecords(address, topic string, partitions int, least int64, pause time.Duration) (int64, error) {
	c, err := Dial(address)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	var records int64
	for grew := time.Now(); time.Since(grew) < Patience; time.Sleep(pause) {
		ends, err := EndsOf(c, topic, partitions)
		if err != nil || ends.Records() >= least {
			return ends.Records(), err
		}
		if ends.Records() > records {
			records, grew = ends.Records(), time.Now()
		}
	}
	return records, fmt.Errorf("topic %s has stopped at %d of %d records", topic, records, least)
}

// Contents identifies the offsets, keys and values of a topic, however they are batched.
// It can be compared only within one process.
type Contents struct {
	Ends   Ends
	hashes []uint64
}

var contentsSeed = maphash.MakeSeed()

// ReadContents reads all of a topic that has no transactions and that nobody writes to.
func ReadContents(ctx context.Context, address, topic string, partitions int) (Contents, error) {
	c, err := Dial(address)
	if err != nil {
		return Contents{}, err
	}
	defer c.Close()
	ends, err := EndsOf(c, topic, partitions)
	if err != nil {
		return Contents{}, err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics(topic), kgo.FetchMaxBytes(8<<20))
	if err != nil {
		return Contents{}, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	contents := Contents{Ends: ends, hashes: make([]uint64, partitions)}
	for left := ends.Records(); left > 0; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return Contents{}, fmt.Errorf("topic %s, with %d records left to read: %w", topic, left, err)
		}
		fetches.EachRecord(contents.add)
		left -= int64(fetches.NumRecords())
	}
	return contents, nil
}

func (c Contents) add(r *kgo.Record) {
	c.hashes[r.Partition] = maphash.Comparable(contentsSeed, [...]uint64{
		c.hashes[r.Partition],
		uint64(r.Offset),
		maphash.Bytes(contentsSeed, r.Key),
		maphash.Bytes(contentsSeed, r.Value),
	})
}

// CheckCopy reads a topic, and returns an error unless it has these contents.
func (c Contents) CheckCopy(ctx context.Context, address, topic string) error {
	got, err := ReadContents(ctx, address, topic, len(c.Ends))
	switch {
	case err != nil:
		return err
	case !slices.Equal(got.Ends, c.Ends):
		return fmt.Errorf("the copy %s ends at the offsets %v, and the source at %v", topic, got.Ends, c.Ends)
	case !slices.Equal(got.hashes, c.hashes):
		return fmt.Errorf("the copy %s has other records than the source", topic)
	}
	return nil
}
