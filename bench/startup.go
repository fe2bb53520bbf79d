package bench

import (
	"errors"
	"fmt"
	"io"
	"time"

	"kaas/bench/driver"
)

// startUp measures from exec to the first accepted connection and to the
// first acknowledged produce with acks=all, on an empty directory. The topic
// is made by the Metadata request, as a client's first produce makes it.
func startUp(o options, out io.Writer) ([]figure, error) {
	var listening, ready, acknowledged, idle, idleAnonymous []float64
	for range o.Starts {
		if err := o.memory.Warm(256 << 20); err != nil {
			return nil, err
		}
		l := driver.Load{Topic: "first", Partitions: 1, BatchBytes: 1 << 10, ValueBytes: 100, Acks: -1}
		s, err := startBroker(o, l)
		if err != nil {
			return nil, err
		}
		listening = append(listening, milliseconds(time.Since(s.Started)))
		took, err := awaitReady(s)
		ready = append(ready, milliseconds(took))
		if err == nil {
			err = driver.FirstProduce(s.address, l)
		}
		acknowledged = append(acknowledged, milliseconds(time.Since(s.Started)))
		if err == nil {
			var resident, anonymous int64
			resident, anonymous, err = s.Memory()
			idle = append(idle, float64(resident)/mib)
			idleAnonymous = append(idleAnonymous, float64(anonymous)/mib)
		}
		if err != nil {
			err = s.explain(err)
		}
		if err := errors.Join(err, s.close()); err != nil {
			return nil, err
		}
	}
	const scenario = "start-up"
	fmt.Fprintf(out, "%-24s ready %.1f ms, first produce %.1f ms, resident %.1f MiB\n", scenario, median(ready), median(acknowledged), median(idle))
	return []figure{
		newFigure(scenario, "kaas", "exec to listening", "ms", "", listening),
		newFigure(scenario, "kaas", "exec to ready", "ms", "/readyz, asked each half millisecond", ready),
		newFigure(scenario, "kaas", "exec to first acknowledged produce", "ms", "acks=all, empty directory, the topic is made on the way", acknowledged),
		newFigure(scenario, "kaas", "resident memory, idle", "MiB", "after one produce", idle),
		newFigure(scenario, "kaas", "anonymous memory, idle", "MiB", "after one produce", idleAnonymous),
	}, nil
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
