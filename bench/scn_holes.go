package bench

import (
	"errors"
	"fmt"
	"io"

	"kaas/bench/driver"
	"kaas/bench/rig"
)

const (
	holesScenario = "backlog-holes"
	evictedShare  = 0.0002
)

// backlogWithHoles reads a backlog of which a few pages were evicted, as on a host that reclaims idle memory.
func backlogWithHoles(o options, out io.Writer) (figures []figure, err error) {
	l := driver.CostOfAByte(1)
	l.Consumers, l.MaxPartitionBytes, l.MaxBytes = 2, 1<<20, 1<<20
	sides := []side{{"kaas", startKaas(neverFlush), 1}, {rawSide + rawSendfile, startRaw(rawSendfile), 1}}
	subjects, err := startAll(o, l, sides...)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, closeAll(subjects)) }()
	for _, s := range subjects {
		kept, err := rig.KeepBacklog(s.driver, 2*o.Bytes, s.dir)
		if err := errors.Join(err, kept.Release(), rig.SyncVolume(s.dir)); err != nil {
			return nil, s.explain(err)
		}
	}
	costs := make([][]float64, len(sides))
	if err := turns(2*o.Rounds, len(sides), func(i int) error {
		s := subjects[i]
		missing, err := punchHoles(s, i == 0)
		if err != nil {
			return s.explain(err)
		}
		var moved driver.Outcome
		cpu, err := cpuOf(s, func() (err error) { moved, err = s.driver.Reread(); return err })
		costs[i] = append(costs[i], cpu/(float64(moved.Bytes)/1e9))
		fmt.Fprintf(out, "%-24s %-14s %6.3f CPU s/GB with %.3f %% evicted\n", holesScenario, sides[i].name, costs[i][len(costs[i])-1], 100*missing)
		return err
	}); err != nil {
		return nil, err
	}
	return []figure{
		newFigure(holesScenario, sides[0].name, "CPU", "s/GB", "", costs[0]), newFigure(holesScenario, sides[1].name, "CPU", "s/GB", "", costs[1]),
		newFigure(holesScenario, "kaas", "CPU, ratio to raw sendfile", "1", "0.02 % of the backlog is evicted", ratios(costs[0], costs[1])),
	}, nil
}

// punchHoles stops a broker meanwhile, because pages that it has mapped cannot be evicted from outside. So its
// run includes opening the segments.
func punchHoles(s *subject, restart bool) (missing float64, err error) {
	if restart {
		s.Stop()
	}
	kept, err := rig.KeepLogs(s.dir)
	if err != nil {
		return 0, errors.Join(err, kept.Release())
	}
	if missing, err = kept.ReleaseWithHoles(evictedShare); err != nil || !restart {
		return missing, err
	}
	if err = s.again(); err == nil {
		_, err = awaitReady(s)
	}
	return missing, err
}
