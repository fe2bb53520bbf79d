package bench

import (
	"errors"
	"time"

	"kaas/bench/goals"
)

// The guard's row for the busiest goroutine uses small requests, where the cost of each request
// decides the share. On a virtual machine, the share of one binary changes by a factor of two from
// one minute to the next. So it is compared in pairs of neighbouring runs, like a timed row.
const (
	shareGateName  = "share"
	shareRowName   = goals.LargestShare + ", 100 B"
	shareLimit     = 1.3
	shareTraceTime = 3 * time.Second
	shareRunTime   = shareTraceTime + 2*time.Second // roughly, with the start of the broker
	shareRounds    = 2
	// shareExtraTime is for further rounds while the row is unclear.
	shareExtraTime = 90 * time.Second
)

func largestShare(o options) (percent float64, err error) {
	l := smallSaturatingLoad()
	err = l.onNewBroker(o, func(s *subject) error {
		shares, err := l.trace(o, s, shareTraceTime)
		percent = shares.largest().percent
		return err
	})
	return percent, err
}

func (c *guardComparison) planShare() {
	row := &timedRow{Name: shareRowName, Unit: "%", Gated: true, Limit: shareLimit}
	load := pairedLoad(shareGateName, []*timedRow{row}, c.base, c.now, func(o options) ([]float64, error) {
		percent, err := largestShare(o)
		if errors.Is(err, errFewSamples) { // other work took the CPUs, so the pair is left out
			return []float64{0}, nil
		}
		return []float64{percent}, err
	})
	load.Usual = runsPerRound * shareRunTime
	c.planPairs([]timedLoad{load}, min(c.now.Rounds, shareRounds),
		func() time.Time { return time.Now().Add(shareExtraTime) })
}

// shareGate is for a comparison with a file, where the tolerance has to cover that factor.
func shareGate(o guardOptions) ([]guardRow, error) {
	percent, err := largestShare(o.options)
	if err != nil {
		return nil, err
	}
	return []guardRow{{Row: shareRowName, Unit: "%", Value: percent, Relative: 1, Absolute: 5}}, nil
}
