package bench

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kaas/bench/goals"
)

const readmeGroup = "readme"

var readmeLoads = []string{goals.SteadyLoad, goals.BatchesLoad, goals.WideLoad}

func readmeScenarios() []scenario { return readmeScenariosOf(readmeLoads) }

// readmePart resolves a name such as readme-cloud/steady, so that the README's table can be
// measured in parts.
func readmePart(name, load string) ([]scenario, error) {
	for _, s := range readmeScenariosOf([]string{load}) {
		if s.name == name && slices.Contains(readmeLoads, load) {
			s.name += "/" + load
			return []scenario{s}, nil
		}
	}
	return nil, fmt.Errorf("--rows %s/%s: only %s and %s have parts, which are %s",
		name, load, goals.ReadmeCloud, goals.ReadmeOwn, strings.Join(readmeLoads, ", "))
}

func readmeScenariosOf(loads []string) []scenario {
	run := func(o options, out io.Writer) ([]figure, error) { return againstKafka(o, out, loads) }
	const about = "the README's loads on kaas and Kafka, each with and without syncs: "
	return []scenario{
		{goals.ReadmeCloud, about + "the simulated disk", 200 * len(loads), 0, onCloud(run)},
		{goals.ReadmeOwn, about + "the disk of --data", 170 * len(loads), 0, run},
	}
}

// againstKafka keeps one Kafka process for all loads, so that its compiled code stays.
func againstKafka(o options, out io.Writer, loads []string) (figures []figure, err error) {
	if o.Headline.Rival == noRival {
		return nil, errors.New("this scenario compares with Kafka: leave out --rival none")
	}
	if err := fetchKafka(o.ctx, o.Headline.Launcher); err != nil {
		return nil, err
	}
	rival, err := startRival(compareOptions{options: o, Rival: kafkaRival, Launcher: o.Headline.Launcher})
	if err != nil {
		return nil, err
	}
	o.Children.add(rival.process)
	kafka := &subject{Process: rival.process, address: rival.address, dir: rival.dir}
	defer func() {
		kafka.Kill()
		err = errors.Join(kafka.explain(err), kafka.close())
	}()
	// Fewer partitions run the same code, and are created and deleted much sooner.
	narrow := wideLoad
	narrow.partitions = 100
	warm := o
	warm.memory = nil
	warm.Volume.LoadTime = o.Headline.WarmUp + o.Headline.RowWarmUp
	for _, l := range []struct {
		name         string
		load, warmUp sustainedLoad
	}{
		{goals.SteadyLoad, steadyLoad.latency, steadyLoad.latency},
		{goals.BatchesLoad, largeBatches, largeBatches},
		{goals.WideLoad, wideLoad.latency, narrow.latency},
	} {
		if !slices.Contains(loads, l.name) {
			continue
		}
		fmt.Fprintf(out, "%s: Kafka warms up for %v\n", l.name, warm.Volume.LoadTime)
		if warm.Volume.LoadTime > 0 {
			if _, err := onKafka(kafka, kafkaRival, l.warmUp).run(warm); err != nil {
				return figures, naming("warm-up", err)
			}
		}
		warm.Volume.LoadTime = o.Headline.RowWarmUp
		rows, err := runInTurn(o, out, []string{goals.AckP50, goals.AckP99, goals.CPUShare, goals.Throughput},
			onKaas(goals.UnsyncedSide, l.load, [2]string{"flush.messages", neverFlush}),
			onKafka(kafka, kafkaRival, l.load), onKaas("kaas", l.load),
			onKafka(kafka, goals.SyncedKafkaSide, l.load, [2]string{"flush.messages", "1"}))
		for _, row := range rows {
			row.Name = goals.OfLoad(l.name, row.Name)
			figures = append(figures, row)
		}
		if err != nil {
			return figures, naming(l.name, err)
		}
	}
	return figures, nil
}

// onKafka runs a load, and waits until its topic is gone, so that the next run has the disk alone.
func onKafka(kafka *subject, side string, load sustainedLoad, topicConfig ...[2]string) entrant {
	return entrant{side, func(o options) ([]reading, error) {
		readings, err := load(o, kafka, topicConfig)
		if err != nil {
			return nil, err
		}
		if err := kafka.driver.DeleteTopic(); err != nil {
			return nil, err
		}
		for o.ctx.Err() == nil {
			left, err := filepath.Glob(filepath.Join(kafka.dir, "data", kafka.driver.Topic+"-*"))
			if err != nil || len(left) == 0 {
				return readings, err
			}
			time.Sleep(200 * time.Millisecond)
		}
		return nil, fmt.Errorf("wait for the deletion of topic %s: %w", kafka.driver.Topic, o.ctx.Err())
	}}
}
