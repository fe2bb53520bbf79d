package logstore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"kaas/logstore/volume"
	"kaas/obs"
)

// fenceIdleInterval is half of the longest time between two reads of the fence. That time bounds
// how long a deposed broker goes on serving reads, and answering writes that wait for no commit.
const fenceIdleInterval = 250 * time.Millisecond

// Fence tells a store on a shared volume whether it still owns its log directories.
type Fence interface {
	// Check reads the fence from the volume, bypassing every cache, and returns nil if it says "live". Any error ends the
	// store. Calls do not overlap, and there is one in each commit round, so it should not allocate.
	Check() error
}

// ProducerIDSource reserves the producer ids from first up to first+count for this store alone, durably. It may block.
type ProducerIDSource func() (first, count int64, err error)

// ErrFenced is wrapped by all errors of a store after a check of its fence has failed, or after Abandon.
var ErrFenced = volume.ErrFenced

var errAbandoned = errors.New("the store was abandoned")

// sharedState is what a store with a fence has besides its guard.
type sharedState struct {
	stop     chan struct{}  // closed by Close
	workers  sync.WaitGroup // the timers of the fence, the snapshots and the recalls
	ids      idBlock
	warnings obs.Limited
}

// initShared puts the fence between the store and its file system. It is called once, when s.segments has been made.
func (s *Store) initShared() {
	if s.options.Fence == nil {
		return
	}
	base := s.options.FS
	network := slices.ContainsFunc(s.options.Dirs, func(dir string) bool { return base.OnNetwork(dir) })
	s.fence = volume.NewFenceGuard(s.options.Fence.Check, s.fenced, &s.counters.FenceReads)
	s.fs = s.shareErrors(s.fence.FS(base, network))
	s.segments.Share(s.shareErrors(s.fence.AppendFS(base, network)), s.fs)
	s.shared.stop = make(chan struct{})
}

// startShared starts the timers, at the end of Open. It fails if the fence is not live.
func (s *Store) startShared() error {
	if !s.Shared() {
		return nil
	}
	if err := s.fence.Confirm(); err != nil {
		return err
	}
	s.shared.workers.Go(func() { s.fence.Watch(fenceIdleInterval, s.shared.stop) })
	s.repeatShared(snapshotInterval, func() { s.writeInnerSnapshots(s.snapshotLimitBytes()) })
	if slices.ContainsFunc(s.dirs, func(d *logDir) bool { return d.OnCephFS }) {
		s.repeatShared(recallInterval, func() { recallDue(s, s.upMs()) })
	}
	return nil
}

// repeatShared calls work after each interval, in a goroutine, until the store stops.
func (s *Store) repeatShared(interval time.Duration, work func()) {
	s.shared.workers.Go(func() {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for {
			select {
			case <-s.shared.stop:
				return
			case <-s.fence.Done():
				return
			case <-ticker.C:
				work()
			}
		}
	})
}

func (s *sharedState) stopping() bool {
	select {
	case <-s.stop:
		return true
	default:
		return false
	}
}

// stopShared ends the timers and waits for them.
func (s *Store) stopShared() {
	if s.Shared() {
		close(s.shared.stop)
		s.shared.workers.Wait()
	}
}

// Shared reports whether the store has a fence.
func (s *Store) Shared() bool { return s.fence != nil }

// ConfirmFence calls done with nil after a read of the fence that began after the call, or with ErrFenced. It does not block.
// Without a fence it calls done(nil) before it returns.
func (s *Store) ConfirmFence(done func(error)) {
	if !s.Shared() {
		done(nil)
		return
	}
	s.fence.ConfirmAsync(done)
}

// Abandon has the effect of a failed check of the fence: all partitions answer ErrFenced, and nothing more is written. It does not
// wait for the volume. Close then only releases descriptors and goroutines. Without a fence Abandon does nothing.
func (s *Store) Abandon() {
	if s.Shared() {
		s.fence.End(errAbandoned)
	}
}

// fenced is called with the guard's first failure. It takes no lock: its caller may hold any, and so may a write that hangs.
func (s *Store) fenced(cause error) {
	all := s.All()
	for _, p := range all {
		p.MarkFenced(cause)
	}
	for _, p := range all {
		go p.FailFenced(cause)
	}
	if errors.Is(cause, errAbandoned) {
		return
	}
	go func() {
		s.logger.Error("the log store has stopped: nothing more is acknowledged or written", "error", cause)
		if failed := s.options.FenceFailed; failed != nil {
			failed(cause)
		}
	}()
}

// closeFenced is the rest of Close after the guard has failed. The guard's file system refuses every change.
func (s *Store) closeFenced(ctx context.Context) error {
	stopped := make(chan error, 1)
	go func() { // it waits for calls that may hang in the volume
		s.stopWorkers()
		s.committer.Close()
		var errs []error
		for _, d := range s.dirs {
			errs = append(errs, d.Commits.Stop(false))
		}
		for _, p := range s.All() {
			p.Close()
		}
		s.segments.StopAhead()
		s.segments.Cache.CloseObsolete()
		stopped <- errors.Join(errs...)
	}()
	select {
	case err := <-stopped:
		return errors.Join(err, s.unlock())
	case <-ctx.Done():
		return fmt.Errorf("logstore: the volume did not answer in time: %w", errors.Join(ctx.Err(), s.unlock()))
	}
}

// idBlock holds the producer ids that Options.ProducerIDs has reserved and that are not handed out yet.
type idBlock struct {
	mu sync.Mutex
	// +checklocks:mu
	next int64
	// +checklocks:mu
	end int64
}

func (b *idBlock) take(source ProducerIDSource) (int64, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next == b.end {
		first, count, err := source()
		if err != nil {
			return 0, fmt.Errorf("producer ids: %w", err)
		}
		if first < 0 || count <= 0 || count > math.MaxInt64-first {
			return 0, fmt.Errorf("producer ids: invalid block of %d ids from %d", count, first)
		}
		b.next, b.end = first, first+count
	}
	b.next++
	return b.next - 1, nil
}

// nextProducerID takes an id from Options.ProducerIDs or else from the store's own file.
func (s *Store) nextProducerID() (int64, error) {
	if err := s.fence.Err(); err != nil {
		return 0, err
	}
	if source := s.options.ProducerIDs; source != nil {
		return s.shared.ids.take(source)
	}
	return s.ids.Next()
}
