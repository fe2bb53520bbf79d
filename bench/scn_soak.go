package bench

import (
	"cmp"
	"fmt"
	"io"
	"os"

	"kaas/bench/generator"
	"kaas/bench/goals"
)

const (
	soakScenario = "cloud-soak"
	soakParts    = 10
)

// soak runs the wide load for a long time. Each partition fills a segment in about 50 s.
func soak(o options, out io.Writer) ([]figure, error) {
	o.Volume.LoadTime, o.Volume.Runs = o.Volume.SoakTime, 1
	samples := []soakSeries{
		{name: goals.AckP50, unit: "ms"}, {name: goals.AckP99, unit: "ms"},
		{name: "anonymous memory", unit: "MiB"}, {name: "descriptors", unit: "files"},
	}
	run := func(o options, s *subject, config [][2]string) ([]reading, error) {
		var failure error
		load := wideLoad
		load.progress = func(p generator.Point) {
			if p.Produce.Count == 0 {
				return
			}
			_, anonymous, memoryErr := s.Memory()
			descriptors, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", s.Command.Process.Pid))
			failure = cmp.Or(failure, memoryErr, err)
			now := []float64{p.Produce.P50Ms, p.Produce.P99Ms, float64(anonymous) / (1 << 20), float64(len(descriptors))}
			for i, value := range now {
				samples[i].values = append(samples[i].values, value)
			}
			if len(samples[0].values)%120 == 0 { // each minute
				fmt.Fprintf(out, "%5.0f s: ack p50 %.1f ms, p99 %.1f ms, %.0f MiB, %.0f descriptors\n", p.Second, now[0], now[1], now[2], now[3])
			}
		}
		readings, err := load.latency(o, s, config)
		return readings, cmp.Or(err, failure)
	}
	figures, err := runInTurn(o, out, nil, onKaas("kaas", run, retaining(1<<20)...))
	for _, series := range samples {
		figures = append(figures, series.drift(o.scenario)...)
	}
	return figures, err
}

// soakSeries has a value for each interval of the load.
type soakSeries struct {
	name, unit string
	values     []float64
}

// drift gives the median of each tenth of the run, and compares the last with the second. In the
// first, the logs are still growing to their retention.
func (s soakSeries) drift(scenario string) []figure {
	if len(s.values) < soakParts {
		return []figure{notMeasured(scenario, "kaas", s.name+goals.Drift, "1", "too few samples")}
	}
	var parts []float64
	for i := range soakParts {
		parts = append(parts, median(s.values[i*len(s.values)/soakParts:(i+1)*len(s.values)/soakParts]))
	}
	return []figure{
		newFigure(scenario, "kaas", s.name+" in each tenth", s.unit, "", parts),
		newFigure(scenario, "kaas", s.name+goals.Drift, "1", "", ratios(parts[soakParts-1:], parts[1:])),
	}
}
