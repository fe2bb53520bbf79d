package bench

import (
	"errors"
	"fmt"
	"io"

	"kaas/bench/driver"
)

// recovery kills a broker that has written a lot and forced nothing, and
// measures the next start.
func recovery(o options, out io.Writer) (figures []figure, err error) {
	const scenario = "recovery"
	if err := o.memory.Warm(o.RecoveryBytes + 512<<20); err != nil {
		return nil, err
	}
	l := driver.CostOfAByte(1)
	l.Consumers = 0
	s, err := startKaas(neverFlush)(o, l)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	if _, err := s.driver.Run(o.RecoveryBytes); err != nil {
		return nil, s.explain(err)
	}
	s.Kill()
	if err := s.again(); err != nil {
		return nil, err
	}
	ready, err := awaitReady(s)
	if err != nil {
		return nil, err
	}
	used, err := s.CPU()
	if err != nil {
		return nil, err
	}
	gigabytes := float64(o.RecoveryBytes) / 1e9
	fmt.Fprintf(out, "%-24s %.1f GB in %.2f s, %.2f CPU s\n", scenario, gigabytes, ready.Seconds(), used.Total.Seconds())
	// What is there must be all that was acknowledged: the page cache has survived.
	s.driver.Consumers, s.driver.Producers = 4, 0
	if _, err := s.driver.Run(0); err != nil {
		return nil, s.explain(fmt.Errorf("after the recovery: %w", err))
	}
	name := fmt.Sprintf("of %.0f GB after kill -9", gigabytes)
	return append(figures, newFigure(scenario, "kaas", "exec to ready "+name, "s", "16 partitions, nothing forced before, in the page cache; every record was read afterwards", []float64{ready.Seconds()}),
		newFigure(scenario, "kaas", "CPU "+name, "s", "", []float64{used.Total.Seconds()})), nil
}
