//go:build linux

package cli

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/kaastest"
)

// slowResponses counts the responses with one key, and delays them.
type slowResponses struct {
	key   kmsg.Key
	delay time.Duration
	count atomic.Int64
}

func (r *slowResponses) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == r.key.Int16() {
		r.count.Add(1)
		time.Sleep(r.delay) // the distance
	}
}

// withRecords runs a command beside a topic t with one partition.
func withRecords(t *testing.T, count, valueBytes int, command func(context.Context, *Session) error) {
	t.Parallel()
	broker := kaastest.Start(t, kaastest.WithConfig("group.share.min.heartbeat.interval.ms", "100"),
		kaastest.WithConfig("group.share.heartbeat.interval.ms", "100"))
	options := Options{Bootstrap: broker.Address(), Timeout: time.Minute, Out: io.Discard, Err: io.Discard}
	testutil.Must(t, Run(t.Context(), options, func(ctx context.Context, s *Session) error {
		testutil.Must(t, s.CreateTopics(ctx, []string{"t"}, TopicSpec{Partitions: 1, Replicas: 1}))
		producer, err := s.newClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
		testutil.Must(t, err)
		defer producer.Close()
		records, value := make([]*kgo.Record, count), make([]byte, valueBytes)
		for i := range records {
			records[i] = &kgo.Record{Topic: "t", Value: value}
		}
		testutil.Must(t, producer.ProduceSync(ctx, records...).FirstErr())
		return command(ctx, s)
	}))
}

func TestDistantPartitionIsReadInGrowingFetches(t *testing.T) {
	const megabytes = 32
	withRecords(t, megabytes, 900_000, func(ctx context.Context, s *Session) error {
		fetches := &slowResponses{key: kmsg.Fetch, delay: 100 * time.Millisecond}
		s.clientOptions = append(s.clientOptions, kgo.WithHooks(fetches))
		err := s.Consume(ctx, Consume{Topics: []string{"t"}, Offset: new(int64(0)), Exit: true, Raw: true, NoDecode: true})
		if n := fetches.count.Load(); n > megabytes/2 {
			t.Errorf("%d MB took %d fetches", megabytes, n)
		}
		return err
	})
}

func TestFetchSizeFollowsWaitAndMemory(t *testing.T) {
	const distant, first = 70 * time.Millisecond, 2 * fetchPartitionBytes
	for name, c := range map[string]struct {
		valueBytes    int
		highWatermark int64
		waited        time.Duration
		wantBytes     int32
	}{
		"distant":           {1, 2, distant, 2 * first},
		"near":              {1, 2, time.Millisecond, first},
		"slow":              {1, 2, 2 * time.Second, first},
		"at the end":        {1, 1, distant, first},
		"enough in memory":  {polledBytes, 2, distant, first},
		"highly compressed": {4 * polledBytes, 2, distant, first / 2},
	} {
		w := new(consumer).newFetchWindow()
		w.sizeBytes = first
		p := kgo.FetchPartition{HighWatermark: c.highWatermark, Records: []*kgo.Record{{Value: make([]byte, c.valueBytes)}}}
		w.adapt(kgo.Fetches{{Topics: []kgo.FetchTopic{{Partitions: []kgo.FetchPartition{p}}}}}, c.waited)
		if w.sizeBytes != c.wantBytes {
			t.Errorf("%s: %d bytes, want %d", name, w.sizeBytes, c.wantBytes)
		}
	}
}

func TestShareBacklogIsAcceptedWithItsFetches(t *testing.T) {
	const polls = 20
	withRecords(t, polls*clientShareRecords, 1, func(ctx context.Context, s *Session) error {
		request := kmsg.NewPtrIncrementalAlterConfigsRequest()
		request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
		}}
		_, err := request.RequestWith(ctx, s.client)
		testutil.Must(t, err)
		acknowledgements := &slowResponses{key: kmsg.ShareAcknowledge}
		s.clientOptions = append(s.clientOptions, kgo.WithHooks(acknowledgements))
		testutil.Must(t, s.Consume(ctx, Consume{Topics: []string{"t"}, ShareGroup: "g", Count: polls * clientShareRecords}))
		if n := acknowledgements.count.Load(); n > polls/2 {
			t.Errorf("%d polls took %d round trips for acknowledgements alone", polls, n)
		}
		_, lag, err := s.positions(ctx, groupSummary{Name: "g", Type: shareType})
		if left, known := lag["t"][0]; !known || left != 0 {
			t.Errorf("the group has the lag %v", lag)
		}
		return err
	})
}
