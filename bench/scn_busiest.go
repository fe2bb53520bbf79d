package bench

import (
	"errors"
	"fmt"
	"io"
	"time"

	"kaas/bench/driver"
	"kaas/bench/generator"
	"kaas/bench/goals"
)

// A goroutine cannot use more than one core, so one with a quarter of the broker's CPU time limits
// the broker to four cores. The shares can be measured on a machine with fewer.

const (
	// busiestTraceTime gives some hundred samples, so a share of 6 % is known to about one point.
	busiestTraceTime = 5 * time.Second
	// busiestCPUTime is the run that is not traced. A trace adds to the cost of each system call.
	busiestCPUTime = 2 * time.Second
)

// saturatingLoad is a load of the scenario busiest.
type saturatingLoad struct {
	name       string
	frames     driver.Load // of the topic, and of the requests unless there are clients
	clients    bool        // franz-go clients produce and consume
	perRequest bool        // its cost is given per request, and else per GB
}

func smallSaturatingLoad() saturatingLoad {
	return saturatingLoad{name: "100 B", frames: smallRequests(), perRequest: true}
}

func saturatingLoads() []saturatingLoad {
	batches, wide := smallRequests(), smallRequests()
	batches.BatchBytes, batches.ValueBytes = 16<<10, 1<<10
	wide.Partitions = 200
	return []saturatingLoad{
		smallSaturatingLoad(),
		{name: "16 KB", frames: batches},
		{name: "clients", frames: wide, clients: true},
	}
}

func busiest(o options, out io.Writer) (figures []figure, err error) {
	for _, l := range saturatingLoads() {
		scenario := goals.Busiest + ", " + l.name
		var rows []figure
		for range o.Rounds {
			cost, shares, err := l.run(o)
			if err != nil {
				return figures, fmt.Errorf("%s: %w", l.name, err)
			}
			fmt.Fprintf(out, "%-18s %v\n", scenario, shares)
			rows = withReadings(rows, scenario, "kaas", l.readings(cost, shares))
		}
		figures = append(figures, rows...)
	}
	return figures, nil
}

func (l saturatingLoad) readings(cost float64, shares cpuShares) []reading {
	unit := "s/GB"
	if l.perRequest {
		unit = "µs/request"
	}
	readings := []reading{
		{name: goals.LargestShare, unit: "%", value: shares.largest().percent, note: shares.largest().name},
		{name: "CPU of the broker", unit: unit, value: cost},
	}
	for _, stage := range cpuStages {
		readings = append(readings, reading{name: "CPU of " + stage, unit: unit, value: cost * shares.stages[stage] / 100})
	}
	return readings
}

// onNewBroker warms a broker up with the load, so that its journal has grown, and then measures.
func (l saturatingLoad) onNewBroker(o options, measure func(*subject) error) (err error) {
	s, err := startBroker(o, l.frames, "profiling.pprof.enable=true")
	if err != nil {
		return err
	}
	defer func() {
		s.Kill() // a clean stop would sync files that are about to be removed
		err = errors.Join(s.explain(err), s.close())
	}()
	if err := s.driver.CreateTopic(nil); err != nil {
		return err
	}
	sent, err := l.send(o, s, time.Second)
	if err != nil {
		return err
	}
	// Pages that a hypervisor holds would count against the tail writers. Without them the load
	// runs faster than it just did.
	if err := o.memory.Warm(2 * sent.Bytes * int64((busiestCPUTime + busiestTraceTime).Seconds())); err != nil {
		return err
	}
	return measure(s)
}

// run returns the cost in µs per request or in s per GB, and the shares.
func (l saturatingLoad) run(o options) (cost float64, shares cpuShares, err error) {
	err = l.onNewBroker(o, func(s *subject) error {
		var sent driver.Outcome
		seconds, err := cpuOf(s, func() (err error) {
			sent, err = l.send(o, s, busiestCPUTime)
			return err
		})
		if err != nil {
			return err
		}
		cost = seconds / float64(sent.Bytes) * 1e9
		if l.perRequest {
			cost = seconds / float64(sent.Produces) * 1e6
		}
		shares, err = l.trace(o, s, busiestTraceTime)
		return err
	})
	return cost, shares, err
}

func (l saturatingLoad) trace(o options, s *subject, length time.Duration) (cpuShares, error) {
	profiling := fetchProfile(s.httpAddress, length) // a trace has samples only while a profile runs
	tracing := fetchRecording(s.httpAddress, "trace", length)
	_, err := l.send(o, s, length)
	profiled, traced := <-profiling, <-tracing
	if err := errors.Join(err, profiled.err, traced.err); err != nil {
		return cpuShares{}, err
	}
	samples, err := readCPUSamples(traced.profile)
	if err != nil {
		return cpuShares{}, err
	}
	return sharesOf(samples)
}

// send saturates the broker for about that long.
func (l saturatingLoad) send(o options, s *subject, length time.Duration) (sent driver.Outcome, err error) {
	if l.clients {
		plan := generator.DefaultPlan()
		plan.Bootstrap, plan.Topic = []string{s.address}, s.driver.Topic
		plan.Producers, plan.Consumers, plan.Keys = 8, 8, 100_000
		plan.ValueBytes, plan.InFlight = 200, 500
		plan.WarmUp, plan.Duration = 0, length
		result, err := generator.Run(o.ctx, plan, func(generator.Point) {})
		if err != nil {
			return sent, err
		}
		return driver.Outcome{Bytes: result.Summary.Acked * int64(plan.ValueBytes)}, nil
	}
	// The driver sends a number of bytes, so the first part is short and shows the rate.
	bytes := int64(20 * l.frames.Partitions * l.frames.BatchBytes)
	for left := length; left > length/20; left = length - sent.Took {
		part, err := s.driver.Run(bytes)
		if err != nil {
			return sent, err
		}
		sent.Bytes += part.Bytes
		sent.Produces += part.Produces
		sent.Took += part.Took
		bytes = int64(float64(sent.Bytes) * (length - sent.Took).Seconds() / sent.Took.Seconds())
	}
	return sent, nil
}
