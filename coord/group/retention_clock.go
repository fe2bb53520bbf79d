package group

import "kaas/coord"

// clockStepMs is the smallest change of the wall clock that counts as a step.
const clockStepMs = 1_000

// retentionClock is the wall clock without its recent forward steps, which would otherwise delete
// offsets early. A step is left out for one retention period, after which everything from before it
// has had its time. A backward step only keeps offsets longer.
type retentionClock struct {
	skewMs           int64 // the wall clock minus the monotonic one, at the last reading
	stepsMs, untilMs int64
}

func (c *retentionClock) wallMs(t *coord.Turn, retentionMs int64) int64 {
	if t.NowMs >= c.untilMs {
		c.stepsMs = 0
	}
	skewMs := t.WallMs - t.NowMs
	if stepMs := skewMs - c.skewMs; stepMs > clockStepMs {
		c.stepsMs += stepMs
		c.untilMs = t.NowMs + retentionMs
	}
	c.skewMs = skewMs
	return t.WallMs - c.stepsMs
}
