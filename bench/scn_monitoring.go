package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/bench/rig"
)

const (
	// monitoringWindow is a usual scrape interval. An open console asks for its page at consoleInterval.
	monitoringWindow   = 15 * time.Second
	consoleInterval    = 5 * time.Second
	monitoringRequests = 10_000
	scrapedPartitions  = 10_000
)

// monitoringCost compares a broker that has a scraper and an open console with one that has neither.
// Under load two processes differ by more than 1 %, so the ratio is taken from what the same watching
// costs a broker at rest, as a share of the processor that the load keeps busy.
func monitoringCost(o options, out io.Writer) (figures []figure, err error) {
	const scenario = "monitoring"
	start := startKaas(neverFlush)
	subjects, err := startAll(o, stormLoad(), side{"kaas", start, 1}, side{"kaas-watched", start, 1})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, closeAll(subjects)) }()
	storms := make([]*rig.Storm, len(subjects))
	for i, s := range subjects {
		storms[i] = stormOf(s.address, "storm", rig.ProduceAnswer("storm"))
		if _, err := storms[i].Run(monitoringRequests); err != nil {
			return nil, s.explain(err)
		}
		if err := commitEverywhere(s.address, "storm", stormPartitions, 0); err != nil {
			return nil, s.explain(err)
		}
	}
	loaded, err := whileWatched(subjects, func() error {
		return turns(1, len(storms), func(i int) error { _, err := storms[i].Run(monitoringRequests); return subjects[i].explain(err) })
	})
	if err != nil {
		return nil, err
	}
	resting, err := whileWatched(subjects, func() error { time.Sleep(100 * time.Millisecond); return nil })
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(out, "%-24s CPU without and with watching: %v and %v under load, %v and %v at rest\n", scenario, loaded[0], loaded[1], resting[0], resting[1])
	const note = "a scrape each 15 s and the console's first page each 5 s"
	extra := (resting[1] - resting[0]).Seconds()
	return []figure{
		newFigure(scenario, "kaas-watched", "CPU of produce, ratio to another broker that is not watched", "1", note, []float64{loaded[1].Seconds() / loaded[0].Seconds()}),
		newFigure(scenario, "kaas-watched", "CPU of watching for 15 s", "ms", note, []float64{1000 * extra}),
		newFigure(scenario, "kaas-watched", "CPU, ratio to no watching", "1", note+"; against produce that keeps one processor busy",
			[]float64{1 + extra/monitoringWindow.Seconds()}),
	}, nil
}

// whileWatched repeats work for monitoringWindow while the second subject is watched, and returns the CPU time of both.
func whileWatched(subjects []*subject, work func() error) (used [2]time.Duration, err error) {
	addCPU := func(sign time.Duration) {
		for i, s := range subjects {
			cpu, cpuErr := s.CPU()
			used[i], err = used[i]+sign*cpu.Total, errors.Join(err, cpuErr)
		}
	}
	addCPU(-1)
	ctx, cancel := context.WithTimeout(context.Background(), monitoringWindow)
	defer cancel()
	watched := make(chan error, 1)
	go func() { watched <- watch(ctx, subjects[1].httpAddress) }()
	for err == nil && ctx.Err() == nil {
		err = work()
	}
	cancel()
	err = errors.Join(err, <-watched)
	addCPU(1)
	return used, err
}

// watch scrapes once, and asks for the console's page as its script does until ctx ends.
func watch(ctx context.Context, address string) error {
	_, err := getPage(address, "/metrics")
	for err == nil && ctx.Err() == nil {
		_, err = getPage(address, "/console/")
		select {
		case <-ctx.Done():
		case <-time.After(consoleInterval):
		}
	}
	return err
}

func getPage(address, path string) (string, error) {
	response, err := (&http.Client{Timeout: rig.Patience}).Get("http://" + address + path)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("GET %s: %s", path, response.Status)
	}
	return string(body), err
}

// commitEverywhere commits one offset in every partition for a group without members.
func commitEverywhere(address, topic string, partitions int, offset int64) (err error) {
	caller, err := rig.Dial(address)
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
		if !kerr.IsRetriable(err) || time.Since(began) > rig.Patience {
			return err
		}
	}
}

// scrapeCost measures scrapes of a broker with a group that is behind in each of 10,000 partitions.
func scrapeCost(o options, _ io.Writer) (figures []figure, err error) {
	const scenario, topic, batches = "scrape", "many", 3
	s, err := startKaas(neverFlush)(o, rig.Load{Topic: topic, Partitions: scrapedPartitions, BatchBytes: 1024, ValueBytes: 900})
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
