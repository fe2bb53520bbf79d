package commit

import (
	"testing"
	"time"
)

// rounds commits appends on a fast volume.
type rounds struct {
	*volume
	spacer         *roundSpacer // nil: no spacing
	answered       func()
	appends, taken int64
	count          int
	running        bool
	longestDelay   time.Duration
}

func (r *rounds) append() {
	r.appends++
	r.next()
}

func (r *rounds) next() {
	if r.running || r.taken == r.appends {
		return
	}
	r.running = true
	var wait time.Duration
	if r.spacer != nil {
		wait = r.spacer.Wait(r.now, r.appends, r.appends*1000)
	}
	r.longestDelay = max(r.longestDelay, wait)
	r.after(wait, r.commit)
}

func (r *rounds) commit() {
	if r.spacer != nil {
		r.spacer.Started(r.now)
	}
	count := r.appends - r.taken
	r.taken = r.appends
	r.count++
	r.write(count*1000, func() {
		for range count {
			r.answered()
		}
		r.running = false
		r.next()
	})
}

func scheduled(perSecond int) *rounds {
	r := &rounds{volume: localDisk(), spacer: new(roundSpacer), answered: func() {}}
	var send func()
	send = func() {
		r.append()
		r.after(time.Second/time.Duration(perSecond), send)
	}
	send()
	r.run(10 * time.Second)
	return r
}

func TestRoundsOfAScheduledLoadAreSpaced(t *testing.T) {
	if r := scheduled(5000); r.count > 12_500 || r.longestDelay > roundInterval {
		t.Errorf("%d rounds for %d appends, delayed by up to %v", r.count, r.appends, r.longestDelay)
	}
	if r := scheduled(2000); r.longestDelay != 0 {
		t.Errorf("a light load was delayed by %v", r.longestDelay)
	}
}

func TestProducersThatWaitKeepTheirRate(t *testing.T) {
	for _, inFlight := range []int{1, 2, 4, 20} {
		var appends [2]int64
		for i, spacer := range []*roundSpacer{nil, {}} {
			r := &rounds{volume: localDisk(), spacer: spacer}
			r.answered = func() { r.after(50*time.Microsecond, r.append) }
			for range inFlight {
				r.append()
			}
			r.run(10 * time.Second)
			appends[i] = r.appends
		}
		if appends[1] < appends[0]*99/100 {
			t.Errorf("%d in flight: %d appends, and %d without the spacer", inFlight, appends[1], appends[0])
		}
	}
}
