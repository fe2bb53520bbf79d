package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/bench/driver"
	"kaas/bench/goals"
)

// testKafkaSettings are those with which the modules of Testcontainers shorten Kafka's start.
// kaas has only --ephemeral.
var testKafkaSettings = []string{
	"group.initial.rebalance.delay.ms=0",
	"offsets.topic.num.partitions=1",
	"transaction.state.log.num.partitions=1",
}

const firstTopic = "first"

// firstUse is what a test does with a new broker, once the topic is there.
type firstUse struct {
	timeRow, memoryRow string
	run                func(ctx context.Context, address string, done func()) error
}

// firstUses measures from exec on an empty directory. Each use gets a broker of its own, and only
// one broker runs at a time.
func firstUses(o options, out io.Writer) (rows []figure, err error) {
	if err := fetchKafka(o.ctx, o.Headline.Launcher); err != nil {
		return nil, err
	}
	for _, use := range []firstUse{
		{goals.FirstReadTime, goals.FirstReadMemory, readFirstInGroup},
		{goals.FirstCommitTime, goals.FirstCommitMemory, commitFirstTransaction},
	} {
		took, memory := quantity{name: use.timeRow, unit: "ms"}, quantity{name: use.memoryRow, unit: "MiB"}
		err := turns(o.Rounds, 2, func(side int) error {
			broker, err := startTestBroker(o, side)
			if err != nil {
				return err
			}
			elapsed, resident, err := use.measure(o.ctx, broker)
			if err == nil {
				took.add(side, milliseconds(elapsed))
				memory.add(side, float64(resident)/mib)
				fmt.Fprintf(out, "%-24s %-6s %s: %.0f ms, %d MiB\n",
					goals.FirstUse, broker.name, use.timeRow, milliseconds(elapsed), resident/mib)
			}
			return naming(broker.name, errors.Join(err, broker.close()))
		})
		if err != nil {
			return rows, err
		}
		rows = append(rows, took.rows(goals.FirstUse, "")...)
		rows = append(rows, memory.rows(goals.FirstUse, "")...)
	}
	return rows, nil
}

// startTestBroker starts kaas, which is side 0, or Kafka.
func startTestBroker(o options, side int) (*contender, error) {
	if err := o.memory.Warm(1 << 30); err != nil {
		return nil, err
	}
	c := compareOptions{options: o, Rival: kafkaRival, Launcher: o.Headline.Launcher}
	if side == 0 {
		c.brokerFlags = []string{"--ephemeral"}
		return c.startOurs()
	}
	c.settings = testKafkaSettings
	return startRival(c)
}

// measure reads the clock and the memory before the use closes its client.
func (u firstUse) measure(ctx context.Context, broker *contender) (took time.Duration, resident int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, driver.Patience)
	defer cancel()
	admin, err := impatientClient(broker.address)
	if err != nil {
		return 0, 0, err
	}
	defer admin.Close()
	if _, err := kadm.NewClient(admin).CreateTopic(ctx, 1, 1, nil, firstTopic); err != nil {
		return 0, 0, err
	}
	var memoryErr error
	err = u.run(ctx, broker.address, func() {
		took = time.Since(broker.process.Started)
		resident, _, memoryErr = broker.process.Memory()
	})
	return took, resident, errors.Join(err, memoryErr)
}

// impatientClient retries at once, so that the time is the broker's and not the client's backoff.
func impatientClient(address string, more ...kgo.Opt) (*kgo.Client, error) {
	const pause = 10 * time.Millisecond
	return kgo.NewClient(append(more, kgo.SeedBrokers(address), kgo.DefaultProduceTopic(firstTopic),
		kgo.ProducerLinger(0), kgo.MetadataMinAge(pause), kgo.RequestRetries(int(driver.Patience/pause)),
		kgo.RetryBackoffFn(func(int) time.Duration { return pause }))...)
}

func readFirstInGroup(ctx context.Context, address string, done func()) error {
	client, err := impatientClient(address, kgo.ConsumerGroup(firstTopic), kgo.ConsumeTopics(firstTopic))
	if err != nil {
		return err
	}
	defer client.Close()
	if err := client.ProduceSync(ctx, kgo.StringRecord("first")).FirstErr(); err != nil {
		return err
	}
	fetches := client.PollFetches(ctx)
	done()
	if fetches.NumRecords() != 1 {
		return errors.Join(fmt.Errorf("the group read %d records", fetches.NumRecords()), fetches.Err())
	}
	return nil
}

func commitFirstTransaction(ctx context.Context, address string, done func()) error {
	client, err := impatientClient(address, kgo.TransactionalID(firstTopic))
	if err != nil {
		return err
	}
	defer client.Close()
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	if err := client.ProduceSync(ctx, kgo.StringRecord("first")).FirstErr(); err != nil {
		return err
	}
	defer done()
	return client.EndTransaction(ctx, kgo.TryCommit)
}
