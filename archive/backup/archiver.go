package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"kaas/archive/bucket"
	"kaas/cluster/sharedvolume"
	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/internal/limits"
	"kaas/internal/objstore"
	"kaas/internal/vfs"
)

const (
	// archiveInterval is the time between two rounds if nobody has said it.
	archiveInterval = 10 * time.Second
	// archiveGatherRounds is how many rounds a segment's bytes stay in packs: an hour at the default
	// interval. It bounds the extents of a segment and the requests of a restore.
	archiveGatherRounds = 360
	// archivePatience is how long a partition that cannot be read holds up the cuts before it is marked stale.
	// It covers a move. archiveRetryPause is the longest pause between two attempts.
	archivePatience   = 5 * time.Second
	archiveRetryPause = 500 * time.Millisecond
	// archiveBusyInterval is how often kaas backup shows a running archiver that it is at work.
	// After archiveBusyTimeout without a sign, the archiver claims the bucket back.
	archiveBusyInterval = time.Second
	archiveBusyTimeout  = 10 * time.Second
	// archiveBackoffRounds is the longest pause after failed rounds, in intervals.
	archiveBackoffRounds = 3
)

// ArchiverOptions configure an Archiver.
type ArchiverOptions struct {
	Store   objstore.Store
	LogDirs []string // log.dirs
	// Pool is the broker's in cluster mode, and nil for a standalone broker.
	Pool *sharedvolume.Pool
	// Interval is the time between two cuts, and RestoreWindow how long a cut stays restorable. 0 is the default.
	Interval, RestoreWindow time.Duration
	// Hold asks the transaction coordinators to append nothing until release is called, or for
	// limits.BackupHoldTime. A cut checks itself, so Hold may fail silently, or be nil.
	Hold   func(context.Context) (release func())
	Logger *slog.Logger
	// Flush saves reading the commit journals of this process on local volumes. It may be nil.
	Flush FlushFunc
	// Damaged is told that a partition has a bad batch among the offsets [from, to). It may be nil.
	Damaged func(partitionDir string, from, to int64)
	// Memory is unlimited if it is zero.
	Memory budget.Budget
	// CacheDir takes copies of the commit journals on network volumes. Without it they are in the heap.
	CacheDir string
	// Tiering says that brokers evict what the cuts have. The archiver then refuses a prefix that lacks
	// the volume's last cut, or the only copies of records would end up in two places.
	Tiering bool
	// Installation and the next three fields are those of bucket.Options.
	Installation string
	salvage      bool
	force        bool
	required     bucket.LastCut

	patience     time.Duration
	busyTimeout  time.Duration
	gatherRounds int64
	clock        func() time.Time
}

func (o *ArchiverOptions) setDefaults() {
	o.Interval, o.RestoreWindow = cmp.Or(o.Interval, archiveInterval), cmp.Or(o.RestoreWindow, limits.BucketRestoreWindow)
	o.patience, o.gatherRounds = cmp.Or(o.patience, archivePatience), cmp.Or(o.gatherRounds, archiveGatherRounds)
	o.busyTimeout = cmp.Or(o.busyTimeout, archiveBusyTimeout)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
}

// Status describes an Archiver.
type Status struct {
	// LastCut is a time before which everything acknowledged can be restored, except what Stale names.
	// It is zero until the first upload has finished.
	LastCut time.Time
	// Claimed says that LastCut comes from the bucket. Until then, NotedCut is the last one that the volume knows of.
	Claimed  bool
	NotedCut time.Time
	// Err is the error of the last round. Refused says that it lasts until somebody acts.
	Err     error
	Refused bool
	// Replaced is the refusal after another copy of the volume has taken over its backup. It stays
	// until a claim succeeds, also while the bucket is away.
	Replaced error
	Stale    []StalePartition // by name
	// Damage says that objects of the newest cut are missing. Rounds go on, but LastCut stands still.
	Damage error
	// Partitions and SizeBytes describe the last cut. PendingBytes is what a first upload still has to send.
	Partitions              int
	SizeBytes, PendingBytes int64

	Rounds, FailedRounds          int64
	Requests                      map[objstore.Op]int64
	FailedRequests, UploadedBytes int64
}

// StalePartition is a partition of which the bucket has an earlier state than of the others. The
// resources appear under the name of their directory.
type StalePartition struct {
	Name   string
	Since  time.Time
	Reason string
}

// Archiver uploads a cut of the log directories to a bucket at every interval.
type Archiver struct {
	options   ArchiverOptions
	store     *meteredStore
	flushes   chan chan<- error
	committed atomic.Pointer[bucket.Cut]
	busy      busyWatch // belongs to Run
	rechain   rechain   // belongs to Run
	reserved  bool      // belongs to Run: the evicted segments are reserved

	mu sync.Mutex
	// +checklocks:mu
	status Status
}

// NewArchiver does no I/O.
func NewArchiver(o ArchiverOptions) *Archiver {
	o.setDefaults()
	a := &Archiver{store: &meteredStore{Store: o.Store}, flushes: make(chan chan<- error)}
	o.Store = a.store
	a.options = o
	return a
}

// Status never waits for a round.
func (a *Archiver) Status() Status {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.status
	if s.Claimed || s.Refused || errors.Is(s.Err, bucket.ErrDamaged) { // the bucket knows better
		s.NotedCut = time.Time{}
	}
	a.store.report(&s)
	return s
}

func (a *Archiver) update(change func(*Status)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change(&a.status)
}

// Committed returns the cut of the last round, or nil if that round has committed none.
func (a *Archiver) Committed() *bucket.Cut { return a.committed.Load() }

// Flush makes Run begin a round, and returns its result.
func (a *Archiver) Flush(ctx context.Context) error {
	result := make(chan error, 1)
	select {
	case a.flushes <- result:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Run archives until ctx ends. Errors show in the log and in Status. Calls must not overlap.
func (a *Archiver) Run(ctx context.Context) {
	defer a.committed.Store(nil)
	var t *term
	defer func() { t.close() }()
	var flushed chan<- error
	for failures := int64(0); ; {
		began := time.Now()
		var err error
		t, err = a.round(ctx, t)
		if flushed != nil {
			flushed <- err
		}
		if ctx.Err() != nil {
			return
		}
		var uploaded <-chan struct{}
		if failures++; err == nil || errors.Is(err, errFirstUpload) {
			failures, uploaded = 0, t.uploaded
		} else if errors.Is(err, bucket.ErrDeposed) {
			failures = 0
		}
		next := began.Add(a.options.Interval * time.Duration(min(max(failures, 1), archiveBackoffRounds)))
		select {
		case <-ctx.Done():
			return
		case flushed = <-a.flushes:
			continue
		case <-time.After(time.Until(next)):
		case <-uploaded:
		}
		flushed = nil
	}
}

// round claims the bucket if t is nil, and returns the term for the next round.
func (a *Archiver) round(ctx context.Context, t *term) (_ *term, err error) {
	err = contain.Archiver.Run(a.options.Logger, func() (err error) {
		if t == nil {
			if t, err = a.claim(ctx); err != nil {
				return err
			}
			a.reserved = false
			a.update(func(s *Status) {
				t.report(s)
				s.Claimed = true
				s.Replaced = nil
			})
		}
		err = t.round(ctx)
		_ = t.place.WriteLastCut(a.store, t.lastCut) // without it, a start knows an older cut or none
		return err
	})
	var committed *bucket.Cut
	if err == nil {
		committed = t.writer.Cut()
	}
	a.committed.Store(committed)
	if ctx.Err() == nil {
		a.record(t, err)
	}
	// The next claim decides whether that is for good. It starts from what the bucket has, so it also
	// discards whatever a panic has damaged.
	if errors.Is(err, bucket.ErrDeposed) || errors.Is(err, bucket.ErrDropped) || errors.Is(err, contain.ErrPanic) {
		t.close()
		t = nil
	}
	return t, err
}

func (a *Archiver) openSource() (source, error) {
	quiet := slog.New(slog.DiscardHandler) // the broker reports its own files
	if a.options.Pool != nil {
		c := &cluster{scanner: newScanner(quiet), pool: a.options.Pool}
		c.flush = a.options.Flush
		return c, nil
	}
	s, err := openStandalone(a.options.LogDirs, quiet, true)
	if err != nil {
		return nil, err
	}
	s.flush = a.options.Flush
	return s, nil
}

func (a *Archiver) claim(ctx context.Context) (*term, error) {
	s, err := a.openSource()
	if err != nil {
		return nil, err
	}
	place := bucket.PlaceAt(vfs.OS, s.home(), s.clusterID())
	last, err := place.LastCut()
	if err == nil {
		a.update(func(s *Status) { s.NotedCut = last.TimeIn(a.store) })
		err = a.busy.check(place, a.store, a.options.busyTimeout)
	}
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	t, err := a.begin(ctx, s, place, last)
	if errors.Is(err, bucket.ErrOtherCopy) && last.URL != "" { // a drill's volume never had a backup
		a.update(func(s *Status) { s.Replaced = err })
		err = errors.Join(err, a.reserveOnce(ctx))
	}
	return t, err
}

// reserveOnce is enough, because a volume that is refused evicts nothing more.
func (a *Archiver) reserveOnce(ctx context.Context) error {
	if a.reserved {
		return nil
	}
	s, err := a.openSource()
	if err == nil {
		err = errors.Join(reserveEvicted(ctx, a.store, s, a.options.Installation), s.close())
	}
	if err != nil {
		return fmt.Errorf("cannot reserve all tiered segments of this volume: %w", err)
	}
	a.reserved = true
	return nil
}

// record logs an error once, however many rounds it lasts.
func (a *Archiver) record(t *term, err error) {
	if errors.Is(err, errFirstUpload) {
		err = nil
	}
	var before error
	refused := errors.Is(err, bucket.ErrRefused)
	a.update(func(s *Status) {
		before, s.Err, s.Refused = s.Err, err, refused
		if s.Rounds++; err != nil {
			s.FailedRounds++
		} else {
			t.report(s)
		}
	})
	logger := a.options.Logger.With("bucket", a.store.String())
	switch {
	case err == nil && before != nil:
		logger.Info("the continuous backup works again")
	case err == nil || before != nil && kindOf(err) == kindOf(before):
	case refused:
		logger.Error("the continuous backup is refused", "error", err)
	case errors.Is(err, bucket.ErrDeposed):
		logger.Info("another process has claimed the bucket; checking whether this volume may continue", "reason", err)
	default:
		logger.Error("the continuous backup fails, and is tried again", "error", err)
	}
}

// kindOf tells errors apart by what has to be done. Their texts name another object in each round.
func kindOf(err error) error {
	for _, kind := range []error{bucket.ErrRefused, bucket.ErrDamaged, bucket.ErrDeposed, objstore.ErrSetup, contain.ErrPanic} {
		if errors.Is(err, kind) {
			return kind
		}
	}
	return nil
}
