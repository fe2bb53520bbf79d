package logstore

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// startProgressInterval is longer than most starts, which therefore log nothing.
const startProgressInterval = 5 * time.Second

// startProgress logs how far the recovery of a log directory has come.
type startProgress struct {
	opened  atomic.Int64 // partitions
	stopped chan struct{}
	logging sync.WaitGroup
}

func logStartProgress(logger *slog.Logger, dir string, partitions int) *startProgress {
	p := &startProgress{stopped: make(chan struct{})}
	began := time.Now()
	p.logging.Go(func() {
		for {
			select {
			case <-p.stopped:
				return
			case <-time.After(startProgressInterval):
				logger.Info("still opening the logs", "dir", dir, "opened", p.opened.Load(),
					"partitions", partitions, "elapsedMs", time.Since(began).Milliseconds())
			}
		}
	})
	return p
}

func (p *startProgress) stop() {
	close(p.stopped)
	p.logging.Wait()
}
