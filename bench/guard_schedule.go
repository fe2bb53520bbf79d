package bench

import (
	"slices"
	"time"
)

// timedLoad is a workload with the rows that it measures.
type timedLoad struct {
	Rows []*timedRow
	// Round runs the load in the order A B B A and adds both pairs to each row.
	Round func() error
}

// mostRounds ends the search on a row whose median lies too close to its limit to decide.
const mostRounds = 12

// measurePairs runs so many rounds of each load. Then it spends further rounds where a gated row is
// unclear, the most suspect load first. After the deadline it goes on only while no row has
// failed and one is above its limit in every pair, so that a slow run cannot pass for lack of time.
func measurePairs(loads []timedLoad, rounds int, deadline time.Time) error {
	// The loads take turns, so that a bad minute of the machine costs each only a few pairs.
	for range rounds {
		for _, load := range loads {
			if err := load.Round(); err != nil {
				return err
			}
		}
	}
	for {
		load, found := mostSuspect(loads, time.Now().After(deadline))
		if !found {
			return nil
		}
		if err := load.Round(); err != nil {
			return err
		}
	}
}

func mostSuspect(loads []timedLoad, late bool) (suspect timedLoad, found bool) {
	least := 1.0
	for _, load := range loads {
		if slices.ContainsFunc(load.Rows, (*timedRow).Fails) {
			if late {
				return timedLoad{}, false
			}
			continue
		}
		for _, r := range load.Rows {
			if late && r.pairsAboveLimit() < len(r.ratios) {
				continue
			}
			open := r.Gated && r.Verdict() == withinSpread && len(r.ratios) < 2*mostRounds
			if open && r.Chance() < least {
				suspect, found, least = load, true, r.Chance()
			}
		}
	}
	return suspect, found
}
