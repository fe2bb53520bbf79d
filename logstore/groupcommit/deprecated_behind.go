package groupcommit

import (
	"sync"
	"time"
)

const (
	// commitJournalWriters files of partitions are synced at once when a half of the journal is full.
	commitJournalWriters = 8
	// commitBehindMaxRest bounds the rest that follows a sync in the background.
	commitBehindMaxRest = 50 * time.Millisecond

	commitJournalMaxRest   = 10 * time.Millisecond
	commitBehindRestFactor = 3
)

// Behind syncs logs in the background, one at a time and with a rest after each, so that it takes a bounded share of a disk's time.
// It has no queue: what is offered while one waits already is dropped, and offered again by a later round.
//
// Its goroutine runs from the first Offer to Stop. Offer and Stop must not run at the same time as each other or themselves.
//
// Deprecated: the store no longer uses it; its commit pipeline decides this.
type Behind[L any] struct {
	Sync func(L) // set before the first Offer

	offered chan L
	running sync.WaitGroup
}

// Offer never waits.
func (b *Behind[L]) Offer(log L) {
	if b.offered == nil {
		b.offered = make(chan L, 1)
		b.running.Go(b.run)
	}
	select {
	case b.offered <- log:
	default:
	}
}

func (b *Behind[L]) run() {
	rest := time.NewTimer(0)
	for log := range b.offered {
		began := time.Now()
		b.Sync(log)
		rest.Reset(min(commitBehindRestFactor*time.Since(began), commitBehindMaxRest))
		<-rest.C
	}
}

// Stop returns when what was taken is synced.
func (b *Behind[L]) Stop() {
	if b.offered != nil {
		close(b.offered)
		b.running.Wait()
		b.offered = nil
	}
}

// SyncAll syncs the logs and returns. Between them it rests, for no more than rests in all, unless hurry says otherwise.
//
// Deprecated: the store no longer uses it; its commit pipeline decides this.
func SyncAll[L any](logs []L, syncLog func(L), rests time.Duration, hurry func() bool) {
	queue := make(chan L, len(logs))
	for _, log := range logs {
		queue <- log
	}
	close(queue)
	var workers sync.WaitGroup
	writers := min(1+len(logs)/64, commitJournalWriters) // few, and each file by itself: those who wait for a commit share the disk with them
	rest := min(rests*time.Duration(writers)/time.Duration(max(len(logs), 1)), commitJournalMaxRest)
	for range writers {
		workers.Go(func() {
			for log := range queue {
				began := time.Now()
				syncLog(log)
				if !hurry() {
					<-time.After(min(rest, commitBehindRestFactor*time.Since(began)))
				}
			}
		})
	}
	workers.Wait()
}
