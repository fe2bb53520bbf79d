package commit

import "time"

const (
	// Below minMergeLatency the CPU is the limit, and two groups keep it busier than one.
	minMergeLatency = 2 * minSyncCost
	// A wait that succeeds earns one credit, and one that times out costs timeoutCredits.
	timeoutCredits = 3
	maxCredits     = 32
	// Without credit, the rounds until the next try double up to maxSkippedRounds.
	maxSkippedRounds = 256
)

// roundMerger decides whether a round waits for the producers that the previous round has answered.
//
// Producers with a fixed number of requests in flight fall into two groups: one is being written
// while the other arrives. Each request then takes two writes. If the answered group comes back in
// less than the time of a write, waiting for it merges both, and each request takes one write.
//
// A load that does not depend on the answers cannot bring a round's worth of appends in less than a
// round, so its waits time out, and the roundMerger stops. The zero value is ready.
type roundMerger struct {
	taken, lastRound int64 // appends: the total at the start of the last round, and its own
	expected         int64 // the total once the answered producers are back
	deadline         time.Duration
	waited, merging  bool

	credits       int
	skip, backoff int // in rounds
}

// Answered notes that a round has written so many bytes, and is about to answer. appends is a
// running total. The volume can write those bytes back during a wait, which makes it worth longer.
func (m *roundMerger) Answered(now time.Duration, appends, bytes int64, e Estimate) {
	if e.Latency < minMergeLatency {
		return
	}
	m.expected = appends + m.lastRound
	m.deadline = now + e.Latency + min(e.timeOf(bytes), e.Latency)
}

// Wait returns for how long at most the round that could start now waits for a total of appends.
func (m *roundMerger) Wait(now time.Duration, appends int64) (timeout time.Duration, total int64) {
	if appends >= m.expected || now >= m.deadline {
		return 0, 0
	}
	if m.skip > 0 {
		m.skip--
		return 0, 0
	}
	m.waited = true
	return m.deadline - now, m.expected
}

// Started notes the start of a round. inTime says that a wait before it did not time out.
func (m *roundMerger) Started(appends int64, inTime bool) {
	switch {
	case !m.waited:
	case inTime:
		m.credits = min(m.credits+1, maxCredits)
		m.backoff -= m.backoff / 8
	case m.credits >= timeoutCredits:
		m.credits -= timeoutCredits
	default:
		m.credits = 0
		m.backoff = min(2*m.backoff+1, maxSkippedRounds)
		m.skip = m.backoff
	}
	m.merging = m.waited && m.credits > timeoutCredits
	m.lastRound = appends - m.taken
	m.taken = appends
	m.expected = 0
	m.waited = false
}

// Merging reports whether rounds wait with success. The volume is then idle after each of them.
func (m *roundMerger) Merging() bool { return m.merging }
