package server

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/delaylink"
	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
)

func TestFetchResponsesHaveAllPartitionsOnEveryPath(t *testing.T) {
	t.Parallel()
	const partitions, records, valueBytes = 8, 240, 100_000
	for name, c := range map[string]struct {
		isLocal               bool
		settings              []string
		quota                 float64
		leastBytes, mostBytes int // of the largest response
	}{
		"distant":    {leastBytes: 7 << 20, mostBytes: 8 << 20},
		"local":      {isLocal: true, leastBytes: 7 << 20, mostBytes: 8 << 20},
		"configured": {settings: []string{"socket.send.buffer.bytes=102400"}, leastBytes: 7 << 20, mostBytes: 8 << 20},
		"quota":      {quota: 6 << 20, leastBytes: 5 << 20, mostBytes: 6 << 20},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			link := delaylink.ForTest(t, 10*time.Millisecond)
			cfg, _, err := config.LoadBroker(nil, nil, slices.Concat(c.settings, []string{
				"listeners=PLAINTEXT://" + link.Server.Address(9092), "http.address=", "log.dirs=" + t.TempDir(),
			}))
			testutil.Must(t, err)
			s := newServer(cfg)
			testutil.Must(t, link.Server.Do(func() error { return s.Start(t.Context()) }))
			t.Cleanup(func() { testutil.Must(t, s.Shutdown(context.Background())) })
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			connect := func(from *delaylink.End, more ...kgo.Opt) *kgo.Client {
				client, err := kgo.NewClient(append(more, kgo.SeedBrokers(link.Server.Address(9092)), kgo.Dialer(from.Dial))...)
				testutil.Must(t, err)
				t.Cleanup(client.Close)
				return client
			}

			producer := connect(link.Server, kgo.RecordPartitioner(kgo.ManualPartitioner()),
				kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(2*valueBytes))
			_, err = kadm.NewClient(producer).CreateTopic(ctx, partitions, 1, nil, "t")
			testutil.Must(t, err)
			if c.quota > 0 {
				altered, err := kadm.NewClient(producer).AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
					Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("consumer")}},
					Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: c.quota}},
				}})
				testutil.Must(t, err)
				testutil.Must(t, altered[0].Err)
			}
			var backlog []*kgo.Record
			value := make([]byte, valueBytes)
			for i := range int32(records) {
				backlog = append(backlog, &kgo.Record{Topic: "t", Partition: i % partitions, Value: value})
			}
			testutil.Must(t, producer.ProduceSync(ctx, backlog...).FirstErr())

			from := link.Client
			if c.isLocal {
				from = link.Server
			}
			consumer := connect(from, kgo.ConsumeTopics("t"), kgo.ClientID("consumer"))
			largest, widest := 0, 0
			for left := records; left > 0; {
				fetches := consumer.PollFetches(ctx) // one response, as there is one broker
				testutil.Must(t, fetches.Err())
				left -= fetches.NumRecords()
				largest = max(largest, fetches.NumRecords()*valueBytes)
				withRecords := map[int32]bool{}
				fetches.EachRecord(func(r *kgo.Record) { withRecords[r.Partition] = true })
				widest = max(widest, len(withRecords))
			}
			if widest != partitions {
				t.Errorf("no response has records of more than %d partitions", widest)
			}
			if largest < c.leastBytes || largest > c.mostBytes {
				t.Errorf("the largest response has %d bytes, want %d to %d", largest, c.leastBytes, c.mostBytes)
			}
		})
	}
}
