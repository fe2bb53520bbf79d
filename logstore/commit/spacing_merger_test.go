package commit

import (
	"testing"
	"time"
)

// mergedRounds commits appends, and waits as a roundMerger says unless it is off.
type mergedRounds struct {
	*volume
	merger          roundMerger
	off, running    bool
	answered        func()
	appends, taken  int64
	total           int64 // that a round waits for
	rounds, delayed int
}

func (r *mergedRounds) append() {
	r.appends++
	if r.appends == r.total {
		r.commit(true)
	}
	r.next()
}

func (r *mergedRounds) next() {
	if r.running || r.taken == r.appends {
		return
	}
	r.running = true
	timeout, total := r.merger.Wait(r.now, r.appends)
	if timeout == 0 || r.off {
		r.commit(false)
		return
	}
	r.delayed++
	r.total = total
	round := r.rounds
	r.after(timeout, func() {
		if r.rounds == round {
			r.commit(false)
		}
	})
}

func (r *mergedRounds) commit(inTime bool) {
	r.merger.Started(r.appends, inTime)
	count := r.appends - r.taken
	r.taken, r.total = r.appends, 0
	r.rounds++
	r.do(opJournalWrite, count*1000, func() {
		r.merger.Answered(r.now, r.appends, count*1000, r.model.Estimate())
		for range count {
			r.answered()
		}
		r.running = false
		r.next()
	})
}

// windowed is a client that sends a request for each answer, one after the other.
func windowed(v *volume, inFlight int, perRequest time.Duration, off bool) *mergedRounds {
	r := &mergedRounds{volume: v.start(), off: off}
	var sent time.Duration
	r.answered = func() {
		sent = max(sent, r.now) + perRequest
		r.after(sent-r.now, r.append)
	}
	for range inFlight {
		r.answered()
	}
	r.run(10_000 * v.latency)
	return r
}

func TestMergerSpeedsUpAWindowAndSlowsNoProducer(t *testing.T) {
	for name, c := range map[string]struct {
		inFlight   int
		perRequest float64 // of the latency
		least      float64 // of the rate without merging
	}{
		"a quick client":    {5, 0.05, 1.5},
		"a slower one":      {5, 0.15, 1.1},
		"as slow as a disk": {5, 0.5, 0.99},
		"two requests":      {2, 0.1, 1.5},
		"two slow requests": {2, 0.8, 0.99},
		"one request":       {1, 0.1, 1},
	} {
		for i, v := range volumes() {
			perRequest := time.Duration(c.perRequest * float64(v.latency))
			with := windowed(v, c.inFlight, perRequest, false)
			without := windowed(volumes()[i], c.inFlight, perRequest, true)
			if v.name == "local" {
				if with.delayed > 0 {
					t.Errorf("%s: %d rounds waited on a fast volume", name, with.delayed)
				}
				continue
			}
			if ratio := float64(with.appends) / float64(without.appends); ratio < c.least {
				t.Errorf("%s on %s: %.2f times the rate, want %.2f", name, v.name, ratio, c.least)
			}
		}
	}
}

func TestMergerLeavesAScheduledLoadAlone(t *testing.T) {
	for _, perSecond := range []time.Duration{100, 1000, 1500, 2000, 3000, 5000, 20_000} {
		r := &mergedRounds{volume: cloudDisk().start(), answered: func() {}}
		var send func()
		send = func() {
			r.append()
			r.after(time.Second/perSecond, send)
		}
		send()
		r.run(20 * time.Second)
		if r.delayed > r.rounds/50 {
			t.Errorf("%d a second: %d of %d rounds waited", perSecond, r.delayed, r.rounds)
		}
	}
}
