package commit

import "time"

// roundInterval is the time between the starts of spaced rounds, and so the most that spacing
// adds to a commit.
const roundInterval = 1500 * time.Microsecond

const (
	// Below minSpacedRate appends a second, spacing would add latency and merge few rounds.
	minSpacedRate = 3000
	// The load is watched for watchTime without spacing, and then spaced for at most spaceTime.
	watchTime = 100 * time.Millisecond
	spaceTime = 2 * time.Second
	// Spacing ends when the load has fallen maxDeficit behind keptShare of its earlier rate. The
	// time until the next try then doubles, up to maxBackoff times.
	keptShare  = 0.95
	maxDeficit = 10 * time.Millisecond
	maxBackoff = 5
)

// roundSpacer decides whether a round waits for more appends. On a fast volume each append would get a
// round of its own, with a write, a flush and several wake-ups.
//
// Waiting is right only if the load does not depend on the answers. So the roundSpacer compares the
// rate of the load with and without it, and gives up when the rate falls. The zero value is ready.
type roundSpacer struct {
	since          time.Duration // the start of the current phase
	appends, bytes int64         // the totals at that time
	bytesPerSecond float64       // before the spacing; 0 while the load is watched
	failures       int
	lastRound      time.Duration
}

// Wait returns how long the round that could start now waits. appends and bytes are running totals.
func (s *roundSpacer) Wait(now time.Duration, appends, bytes int64) time.Duration {
	passed := now - s.since
	arrived := float64(bytes - s.bytes)
	switch {
	case s.bytesPerSecond == 0 && passed < watchTime<<s.failures:
		return 0
	case s.bytesPerSecond == 0:
		if float64(appends-s.appends) >= minSpacedRate*passed.Seconds() {
			s.bytesPerSecond = arrived / passed.Seconds()
		}
	case arrived < s.bytesPerSecond*(keptShare*passed.Seconds()-maxDeficit.Seconds()):
		s.bytesPerSecond = 0
		s.failures = min(s.failures+1, maxBackoff)
	case passed >= spaceTime:
		s.bytesPerSecond = 0
		s.failures = 0
	default:
		return max(s.lastRound+roundInterval-now, 0)
	}
	s.since, s.appends, s.bytes = now, appends, bytes
	return 0
}

// Started notes the start of a round.
func (s *roundSpacer) Started(now time.Duration) { s.lastRound = now }
