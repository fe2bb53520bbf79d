package bench

import (
	"errors"
	"fmt"
	"time"

	"kaas/bench/driver"
	"kaas/bench/rig"
	"kaas/internal/parallel"
)

// fleet is one side of a scenario with several brokers, kaas or Kafka. Its load has three topics, each led by one broker.
type fleet struct {
	name      string
	processes []*rig.Process // by node id, as addresses
	addresses []string
	create    func(node int, topic string, partitions int) error
	drivers   [clusterSize]*driver.Driver
}

// fleetLoad is the load on each of a fleet's topics.
func fleetLoad(consumers int) driver.Load {
	l := driver.CostOfAByte(-1)
	l.Partitions, l.Producers, l.Consumers = 6, 2, consumers
	return l
}

func (s *brokerSet) fleet() *fleet {
	f := &fleet{name: "kaas", addresses: s.addresses(), create: s.createOn}
	for _, broker := range s.brokers {
		f.processes = append(f.processes, broker.Process)
	}
	return f
}

// createTopics prepares the load on new topics.
func (f *fleet) createTopics(l driver.Load) error {
	for i := range f.drivers {
		node := i % len(f.addresses)
		l.Topic = newTopicName(fmt.Sprint("bench", i))
		if err := f.create(node, l.Topic, l.Partitions); err != nil {
			return naming(f.name, err)
		}
		f.drivers[i] = driver.NewDriver(l, f.addresses[node])
	}
	return nil
}

func (f *fleet) deleteTopics() (err error) {
	for _, d := range f.drivers {
		err = errors.Join(err, d.DeleteTopic())
	}
	return naming(f.name, err)
}

// run moves about the given number of bytes through all topics together.
func (f *fleet) run(bytes int64) (bout, error) {
	return f.onEach(func(d *driver.Driver) (driver.Outcome, error) { return d.Run(bytes / clusterSize) })
}

func (f *fleet) onEach(work func(*driver.Driver) (driver.Outcome, error)) (b bout, err error) {
	b.compilers, b.cpu, err = cpuOfAll(f.processes, func() (err error) {
		b.Outcome, err = inParallel(func(i int) (driver.Outcome, error) { return work(f.drivers[i]) })
		return err
	})
	return b, naming(f.name, err)
}

// inParallel runs work once for each node, and adds up what was moved.
func inParallel(work func(node int) (driver.Outcome, error)) (sum driver.Outcome, err error) {
	var outcomes [clusterSize]driver.Outcome
	began := time.Now()
	failures := parallel.Map(clusterSize, clusterSize, func(i int) (err error) {
		outcomes[i], err = work(i)
		return err
	})
	sum.Took = time.Since(began)
	for _, o := range outcomes {
		sum.Bytes, sum.Produces, sum.Fetches = sum.Bytes+o.Bytes, sum.Produces+o.Produces, sum.Fetches+o.Fetches
	}
	return sum, errors.Join(failures...)
}

// cpuOfAll is Process.Compiling for several processes together.
func cpuOfAll(processes []*rig.Process, work func() error) (compilers, other time.Duration, err error) {
	if len(processes) == 0 {
		return 0, 0, work()
	}
	firstCompilers, firstOther, err := processes[0].Compiling(func() (err error) {
		compilers, other, err = cpuOfAll(processes[1:], work)
		return err
	})
	return compilers + firstCompilers, other + firstOther, err
}

// warmKafka repeats a load on new topics until the JIT compilers have settled, for at most limit.
func (f *fleet) warmKafka(scenario string, l driver.Load, bytes int64, limit time.Duration) (figure, error) {
	began := time.Now()
	warm, err := rig.WarmUp(limit, func() (time.Duration, time.Duration, error) {
		if err := f.createTopics(l); err != nil {
			return 0, 0, err
		}
		b, err := f.run(bytes)
		return b.compilers, b.cpu, errors.Join(err, f.deleteTopics())
	})
	return warmUpRow(scenario, f.name, began, warm), err
}
