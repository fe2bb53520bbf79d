package bench

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/bench/driver"
	"kaas/bench/goals"
	"kaas/bench/rig"
)

const linkGroup = "link"

// linkScenarios have a delay between the broker and its clients. They need root.
func linkScenarios() []scenario {
	return []scenario{
		{goals.LinkConsumers, "one consumer catches up at 2, 10 and 30 ms, against tuned Kafka", 60, 0, acrossLink(catchingUp(
			catchUp{"franz-go", 2 * time.Millisecond, 1, readWithFranz},
			catchUp{"librdkafka", 10 * time.Millisecond, 0.8, readWithKcat},
			catchUp{"franz-go", 30 * time.Millisecond, 0.5, readWithFranz}))},
		{goals.LinkTLS, "the same over TLS at 2 and 70 ms", 70, 0, acrossLink(catchingUp(
			catchUp{"franz-go", 2 * time.Millisecond, 1, readWithFranzOverTLS},
			catchUp{"franz-go", 70 * time.Millisecond, 0.3, readWithFranzOverTLS}))},
		{goals.LinkProducers, "100 producers and a broker of 1 GiB at 2 and 70 ms, against tuned Kafka", 100, 0, acrossLink(distantProducers)},
		{goals.LinkStandby, "a standby catches up at 30 ms, from a source with its defaults and from a tuned one", 50, 0, distantStandby},
	}
}

// linkBacklog writes what the consumers read.
var linkBacklog = driver.Load{Partitions: 16, Producers: 4, InFlight: 5, Acks: 1, BatchBytes: 64 << 10, ValueBytes: 1 << 10}

// catchUp is a new client that reads a backlog from its start.
type catchUp struct {
	client    string
	roundTrip time.Duration
	part      float64 // of the backlog, so that a run takes a few seconds
	read      func(ctx context.Context, s linkSides, side *contender, records int) error
}

// linkWarmUps is how often each side serves the first row before it is measured.
const linkWarmUps = 3

func catchingUp(loads ...catchUp) func(linkSides, options, io.Writer) ([]figure, error) {
	return func(s linkSides, o options, out io.Writer) (figures []figure, err error) {
		measure := func(c catchUp, side *contender) (float64, error) {
			// A tenth stays unread, because the backlog also counts the framing of its records.
			records := max(int(0.9*c.part*float64(o.Bytes))/linkBacklog.ValueBytes, 1)
			ctx, cancel := context.WithTimeout(o.ctx, driver.Patience)
			defer cancel()
			began := time.Now()
			err := c.read(ctx, s, side, records)
			return float64(records*linkBacklog.ValueBytes) / 1e6 / time.Since(began).Seconds(), err
		}
		for _, side := range present(s.sides) {
			err := s.link.Server.Do(func() error {
				if err := enter(contest{defaults: true, load: linkBacklog}, newTopicName(linkGroup), side); err != nil {
					return err
				}
				_, err := side.driver.Run(o.Bytes)
				return errors.Join(err, rig.SyncVolume(side.dir))
			})
			err = errors.Join(err, s.link.SetRoundTrip(loads[0].roundTrip))
			for i := 0; i < linkWarmUps && err == nil; i++ {
				_, err = measure(loads[0], side)
			}
			if err != nil {
				return nil, naming(side.name, err)
			}
		}
		for _, c := range loads {
			rows, err := s.compare(o, out, c.client, c.roundTrip, func(side *contender) (float64, error) {
				return measure(c, side)
			})
			if err != nil {
				return figures, err
			}
			figures = append(figures, rows...)
		}
		return figures, nil
	}
}

func readWithFranz(ctx context.Context, s linkSides, side *contender, records int) error {
	return pollRecords(ctx, side.driver.Topic, records, kgo.SeedBrokers(side.address), kgo.Dialer(s.link.Client.Dial))
}

func readWithFranzOverTLS(ctx context.Context, s linkSides, side *contender, records int) error {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := s.link.Client.Dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return tls.Client(conn, side.tls.Client), nil
	}
	return pollRecords(ctx, side.driver.Topic, records, kgo.SeedBrokers(side.tls.Address), kgo.Dialer(dial))
}

func pollRecords(ctx context.Context, topic string, records int, connect ...kgo.Opt) error {
	client, err := kgo.NewClient(append(connect, kgo.ConsumeTopics(topic))...)
	if err != nil {
		return err
	}
	defer client.Close()
	for records > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		records -= fetches.NumRecords()
	}
	return nil
}

// readWithKcat relies on kcat not to exit with 0 before it has the records.
func readWithKcat(ctx context.Context, s linkSides, side *contender, records int) error {
	output, err := s.link.Client.Command(ctx, "kcat", "-C", "-q", "-b", side.address, "-t", side.driver.Topic,
		"-o", "beginning", "-c", fmt.Sprint(records), "-f", "").CombinedOutput()
	if err != nil {
		return fmt.Errorf("kcat: %w: %.2000s", err, output)
	}
	return nil
}

// distantProducers gives each producer the same number of bytes, so the slowest one sets the rate.
// Nothing is synced, so that the disk does not.
func distantProducers(s linkSides, o options, out io.Writer) (figures []figure, err error) {
	load := driver.Load{Partitions: 100, Producers: 100, InFlight: 5, Acks: 1, BatchBytes: 256 << 10, ValueBytes: 1 << 10}
	produce := func(side *contender) (rate float64, err error) {
		err = s.link.Server.Do(func() error {
			return enter(contest{load: load}, newTopicName(linkGroup), side)
		})
		if err := errors.Join(err, settle(s.sides), side.memory.Warm(o.Bytes)); err != nil {
			return 0, err
		}
		err = s.link.Client.Do(func() error {
			moved, err := side.driver.Run(o.Bytes)
			rate = float64(moved.Bytes) / 1e6 / moved.Took.Seconds()
			return err
		})
		return rate, errors.Join(err, s.link.Server.Do(side.driver.DeleteTopic))
	}
	roundTrips := []time.Duration{2 * time.Millisecond, 70 * time.Millisecond}
	// BBR would pace each producer in packets of a few kilobytes, and the link's CPU time would set
	// the rate. Every kernel allows reno.
	err = s.link.Client.SetTCP("congestion_control", "reno")
	if err := errors.Join(err, s.link.SetRoundTrip(roundTrips[0])); err != nil {
		return nil, err
	}
	for _, side := range present(s.sides) {
		if _, err := produce(side); err != nil { // the warm-up
			return nil, naming(side.name, err)
		}
	}
	for _, roundTrip := range roundTrips {
		rows, err := s.compare(o, out, "100 producers", roundTrip, produce)
		if err != nil {
			return figures, err
		}
		figures = append(figures, rows...)
	}
	return figures, nil
}
