package partition

import (
	"sync"

	"kaas/logstore/commit"
	"kaas/logstore/segment"
)

// Internals lets tests hold a log's locks, as a blocked write would, and take single steps.
type Internals struct {
	Append *sync.Mutex
	Volume *sync.RWMutex
	End    *commit.End
	// Roll seals the active segment, and asks for no commit.
	Roll func(nowMs int64) error
}

// ForTests returns the internals of l. A check of the repository keeps other code from calling it.
func ForTests(l *Log) Internals {
	return Internals{Append: &l.mu, Volume: &l.volumeMu, End: &l.end, Roll: func(nowMs int64) error {
		l.mu.Lock()
		defer l.mu.Unlock()
		_, err := l.roll(l.LogEndOffset(), segment.Keep, nowMs)
		return err
	}}
}
