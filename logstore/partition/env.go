package partition

import (
	"log/slog"
	"sync/atomic"
	"time"

	"kaas/internal/vfs"
	"kaas/logstore/commit"
	"kaas/logstore/remotelog"
	"kaas/logstore/segment"
	"kaas/logstore/volume"
	"kaas/obs"
)

// Env is what all logs of a store have in common. It does not change once a log uses it.
type Env struct {
	*Clock
	FS        vfs.FS
	Logger    *slog.Logger
	Fence     *volume.FenceGuard // nil: no other broker can take the logs over
	Bucket    remotelog.Reader   // nil: there is no object storage
	Segments  *segment.Env
	Memory    *Memory
	Committer *commit.Committer
	Janitor   *Janitor[*Log]
	Retrier   *Retrier[*Log] // tries to recover an offline log, with a backoff

	Validations *ValidationCounters

	// Advanced is called when a watermark has moved, and Failed when a log has gone offline. The
	// append lock is not held.
	Advanced func(*Log)
	Failed   func(*Log, error)
	// CloseIdleFiles calls CloseIdle for the logs of the store.
	CloseIdleFiles func()
	// WriteOffsets replaces the checkpoint files of a log directory, which list the recovery
	// point, the start and the clean offset of its logs. A log in starts is listed with at least
	// that start, also if it is only about to be moved there.
	WriteOffsets func(d *LogDir, starts map[*Log]int64) error

	lastConfig    atomic.Pointer[Config] // lets the logs of a topic use one value
	spaceWarnings obs.Limited
}

// LimitOpenFiles is called before a segment may be opened, by a caller that can wait. It closes
// idle segments if the janitor does not keep up with that.
func (e *Env) LimitOpenFiles() {
	if e.Segments.Cache.Late() {
		e.CloseIdleFiles()
	}
}

// Clock has the two clocks of a store.
type Clock struct {
	now     func() time.Time
	uptime  func() time.Duration
	started time.Time
}

// NewClock returns a clock that starts now.
func NewClock(now func() time.Time, uptime func() time.Duration) *Clock {
	return &Clock{now: now, uptime: uptime, started: now()}
}

// NowMs is the wall clock. It is for what outlives the process, such as timestamps.
func (c *Clock) NowMs() int64 { return c.now().UnixMilli() }

// Steady counts on from the wall clock's time at the start, and never jumps. It is for intervals.
func (c *Clock) Steady() time.Time { return c.started.Add(c.uptime()) }

// UpMs is Steady in milliseconds.
func (c *Clock) UpMs() int64 { return c.started.UnixMilli() + c.uptime().Milliseconds() }

// StepMs is how far the wall clock was set forward since the start. Less than a second is taken
// for the time between reading the two clocks.
func (c *Clock) StepMs() int64 {
	if stepMs := c.NowMs() - c.UpMs(); max(stepMs, -stepMs) >= 1000 {
		return stepMs
	}
	return 0
}
