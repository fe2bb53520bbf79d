package bench

import (
	"errors"
	"io"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/bench/driver"
)

const scrapedPartitions = 10_000

// commitEverywhere commits one offset in every partition for a group without members.
func commitEverywhere(address, topic string, partitions int, offset int64) (err error) {
	caller, err := driver.Dial(address)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, caller.Close()) }()
	find := kmsg.NewPtrFindCoordinatorRequest() // it creates __consumer_offsets
	find.CoordinatorKey = "readers"
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Version, commit.Group, commit.Topics = 7, "readers", []kmsg.OffsetCommitRequestTopic{{Topic: topic}}
	for i := range int32(partitions) {
		commit.Topics[0].Partitions = append(commit.Topics[0].Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: i, Offset: offset, LeaderEpoch: -1})
	}
	for began := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		if _, err := caller.Ask(find, 0); err != nil {
			return err
		}
		response, err := caller.Ask(commit, 0)
		if err != nil {
			return err
		}
		err = kerr.ErrorForCode(response.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
		if !kerr.IsRetriable(err) || time.Since(began) > driver.Patience {
			return err
		}
	}
}

// scrapeCost measures scrapes of a broker with a group that is behind in each of 10,000 partitions.
func scrapeCost(o options, _ io.Writer) (figures []figure, err error) {
	const scenario, topic, batches = "scrape", "many", 3
	s, err := startKaas(neverFlush)(o, driver.Load{Topic: topic, Partitions: scrapedPartitions, BatchBytes: 1024, ValueBytes: 900})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(s.explain(err), s.close()) }()
	if _, err := spread(s.address, topic, scrapedPartitions).Run(batches * scrapedPartitions); err != nil {
		return nil, err
	}
	var moved, still struct{ wallMs, cpuMs []float64 }
	var page string
	for offset := range int64(batches) {
		if err := commitEverywhere(s.address, topic, scrapedPartitions, offset); err != nil {
			return nil, err
		}
		for _, into := range []*struct{ wallMs, cpuMs []float64 }{&moved, &still, &still, &still} {
			var wall time.Duration
			cpu, err := cpuOf(s, func() (err error) {
				began := time.Now()
				page, err = getPage(s.httpAddress, "/metrics")
				wall = time.Since(began)
				return err
			})
			if err != nil {
				return nil, err
			}
			into.wallMs, into.cpuMs = append(into.wallMs, 1000*wall.Seconds()), append(into.cpuMs, 1000*cpu)
		}
	}
	if !strings.Contains(page, "\nkaas_group_partition_lag_seconds{") {
		return nil, errors.New("the scrape has no lag in seconds")
	}
	const movedNote, stillNote = "every offset has changed, so a batch header is read in each partition", "no offset has changed"
	return []figure{
		newFigure(scenario, "kaas", "scrape of 10,000 partitions, after commits", "ms", movedNote, moved.wallMs),
		newFigure(scenario, "kaas", "CPU of a scrape of 10,000 partitions, after commits", "ms", movedNote, moved.cpuMs),
		newFigure(scenario, "kaas", "scrape of 10,000 partitions", "ms", stillNote, still.wallMs),
		newFigure(scenario, "kaas", "CPU of a scrape of 10,000 partitions", "ms", stillNote, still.cpuMs),
		newFigure(scenario, "kaas", "size of a scrape of 10,000 partitions", "KiB", "metrics.lag.max.series=1000", []float64{float64(len(page)) / 1024}),
	}, nil
}

// spread keeps 40 requests in flight on 10 connections, spread over all
// partitions of a topic.
func spread(address, topic string, partitions int) *driver.Storm {
	all := smallFrames(topic, partitions, 1, 1024)
	return &driver.Storm{Address: address, Connections: 10, InFlight: 4, Check: driver.ProduceAnswer(topic), Frames: func(connection int) (mine [][]byte) {
		for i := connection; i < len(all); i += 10 {
			mine = append(mine, all[i])
		}
		return mine
	}}
}
