package bench

import (
	"io"
	"slices"
	"time"
)

// timedLoad is a workload with the rows that it measures.
type timedLoad struct {
	Name  string
	Usual time.Duration // of one round, roughly
	Rows  []*timedRow
	// Round runs the load in the order A B B A and adds both pairs to each row.
	Round func() error
}

// runsPerRound are those of A B B A.
const runsPerRound = 4

// mostRounds ends the search on a row whose median lies too close to its limit to decide.
const mostRounds = 12

// measurePairs runs so many rounds of each load. Then it spends further rounds where a gated row is
// unclear, the most suspect load first. After the deadline it goes on only while no row has
// failed and one is above its limit in every pair, so that a slow run cannot pass for lack of time.
// It prints the rows of a load as soon as that can get no further round.
func measurePairs(loads []timedLoad, rounds int, deadline time.Time, progress *guardProgress) error {
	// The loads take turns, so that a bad minute of the machine costs each only a few pairs.
	for round := range rounds {
		for _, load := range loads {
			if err := progress.step(load.Name, load.Round); err != nil {
				return err
			}
			if round == rounds-1 && !load.unclear() {
				load.decide(progress.out)
			}
		}
	}
	for {
		load, found := mostSuspect(loads, time.Now().After(deadline))
		if !found {
			break
		}
		if err := progress.step(load.Name, load.Round); err != nil {
			return err
		}
		if !load.unclear() {
			load.decide(progress.out)
		}
	}
	for _, load := range loads {
		if load.unclear() { // the time is over
			load.decide(progress.out)
		}
	}
	return nil
}

// unclear reports whether the load may get further rounds.
func (l timedLoad) unclear() bool {
	_, found := mostSuspect([]timedLoad{l}, false)
	return found
}

// decide makes the verdicts of the load's rows final, and prints them.
func (l timedLoad) decide(out io.Writer) {
	for _, r := range l.Rows {
		r.decided = true
	}
	writeTimedTable(out, l.Rows)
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
