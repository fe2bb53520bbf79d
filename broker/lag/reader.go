package lag

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"kaas/broker/lag/lagrule"
	"kaas/codec/batch"
	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/logstore"
	"kaas/logstore/remotelog"
	"kaas/meta"
	"kaas/obs"
)

const (
	// lagReadWait is how long a snapshot waits for the timestamps that are read in the background.
	// Those that take longer are in a later snapshot.
	lagReadWait = 250 * time.Millisecond
	// lagReads is the number of batch headers that one snapshot may ask to be read. It bounds the I/O
	// that a scrape causes, and is half of the most headers that are remembered.
	lagReads = 50_000
	// searchHeapBytes is what a remembered header takes.
	searchHeapBytes = 130
	// lagBatchesSkipped is the number of transaction markers and aborted batches that one snapshot passes
	// over for each position, in search of the first unread record. Longer runs share another lagReads
	// headers, and the next snapshot goes on where this one stopped.
	lagBatchesSkipped = 16
	// lagRemoteWait is how long the search for a group's oldest unread record waits for the bucket.
	lagRemoteWait = 30 * time.Second
)

// Reader answers for the partitions that this broker leads.
//
// The age of a backlog comes from the header of one batch, which may be on a cold or hanging disk. So
// callers only look into a cache, and one goroutine reads what is missing. A group that does not move
// costs one read, however often it is asked about. A second goroutine reads the headers in remote
// segments, so that they delay no local one and take one download at a time.
type Reader struct {
	// find returns the log of a partition that is served here, or nil.
	find   func(meta.UUID, int32) *logstore.Partition
	clock  func() time.Time
	logger *slog.Logger
	// read and wait are readHeader and lagReadWait, except in tests.
	read     func(*logstore.Partition, int64) (header, error)
	wait     time.Duration
	failures obs.Limited

	mu sync.Mutex
	// searches were used since older was. When it is full it replaces older.
	// +checklocks:mu
	searches map[Position]search
	// +checklocks:mu
	older map[Position]search
	// +checklocks:mu
	held budget.Holding

	// reading and readingRemote hold a token while their goroutine runs.
	reading, readingRemote chan struct{}
}

// header describes the first batch that ends at or after an offset.
type header struct {
	// timestampMs is the batch's largest, and negative if it has none.
	timestampMs int64
	nextOffset  int64
	// skip is set if it has no records for a read_committed consumer. Many consumers never commit past
	// such batches, so their age would grow for ever.
	skip bool
	// undecided is set if its transaction may still be aborted.
	undecided bool
}

// search is how far the search for the first unread record of a position has come.
type search struct {
	// offset has only skipped batches before it.
	offset int64
	// found is set if the batch at offset has that record; batch then describes it.
	found bool
	batch header
}

// settled reports whether reading again would change nothing.
func (s search) settled(log *logstore.Partition, highWatermark int64) bool {
	if s.found {
		return !s.batch.undecided || log.LastStableOffset() < s.batch.nextOffset
	}
	return s.offset >= highWatermark
}

// NewReader returns a Reader. find must not block, and returns nil for a partition that is not served here.
func NewReader(find func(topic meta.UUID, partition int32) *logstore.Partition, clock func() time.Time, logger *slog.Logger) *Reader {
	return &Reader{find: find, clock: clock, logger: logger, read: readHeader, wait: lagReadWait,
		reading: make(chan struct{}, 1), readingRemote: make(chan struct{}, 1)}
}

// Within makes the remembered headers count in a share, and returns r. Call it before r is used.
func (r *Reader) Within(share *budget.Share) *Reader {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.held = budget.NewAllowance(share, budget.LagHeaders).Hold()
	return r
}

// generation is how many searches may be added before the older ones are dropped.
// +checklocks:r.mu
func (r *Reader) generation() int {
	return int(min(max(r.held.RoomBytes()/(2*searchHeapBytes), 1), lagReads))
}

// containPanic must be deferred. What the work would have found stays unknown.
func (r *Reader) containPanic() {
	if cause := recover(); cause != nil {
		r.failures.Warn(r.logger, "consumer lag is not known", "error", contain.Console.Recovered(r.logger, cause))
	}
}

// Backlogs returns one Backlog for each position. It waits at most lagReadWait.
func (r *Reader) Backlogs(positions []Position) []Backlog {
	backlogs := Unanswered(len(positions))
	var missing []int
	var toRead []Position
	r.mu.Lock()
	mostReads := r.generation()
	r.mu.Unlock()
	nowMs := r.clock().UnixMilli()
	for i, p := range positions {
		log := r.find(p.TopicID, p.Partition)
		if log == nil || log.Err() != nil {
			continue
		}
		b, cached := &backlogs[i], false
		b.HighWatermark = log.HighWatermark()
		b.GapOffsets = lagrule.Skipped(p.Offset, log.LogStartOffset(), b.HighWatermark, log.Gaps().List())
		if b.AgeMs, cached = r.age(log, p, b.HighWatermark, nowMs); !cached && len(missing) < mostReads {
			missing, toRead = append(missing, i), append(toRead, p)
		}
	}
	if len(missing) == 0 {
		return backlogs
	}
	r.readInBackground(toRead)
	for _, i := range missing {
		if log := r.find(positions[i].TopicID, positions[i].Partition); log != nil {
			backlogs[i].AgeMs, _ = r.age(log, positions[i], backlogs[i].HighWatermark, nowMs)
		}
	}
	return backlogs
}

// age returns the age of the first unread record. cached is false if headers must be read first.
func (r *Reader) age(log *logstore.Partition, p Position, highWatermark, nowMs int64) (ageMs int64, cached bool) {
	p.Offset = max(p.Offset, log.LogStartOffset())
	if p.Offset >= highWatermark {
		return 0, true
	}
	switch s := r.cached(p); {
	case !s.settled(log, highWatermark):
		return Unknown, false
	case !s.found:
		return 0, true
	case s.batch.timestampMs < 0:
		return Unknown, true
	default:
		return max(nowMs-s.batch.timestampMs, 0), true
	}
}

// readInBackground returns when the headers are in the cache, or after the wait. The reads then go on.
func (r *Reader) readInBackground(positions []Position) {
	timeout, cancel := context.WithTimeout(context.Background(), r.wait)
	defer cancel()
	var local, remote []Position
	for _, p := range positions {
		if log := r.find(p.TopicID, p.Partition); log != nil && log.Reader().IsRemote(max(p.Offset, log.LogStartOffset())) {
			remote = append(remote, p)
		} else {
			local = append(local, p)
		}
	}
	var both sync.WaitGroup
	both.Go(func() { r.readAll(timeout, r.readingRemote, remote, lagRemoteWait) })
	r.readAll(timeout, r.reading, local, 0)
	both.Wait()
}

// readAll searches the positions one after the other on a goroutine that holds the token. Each may wait
// for the bucket for remoteWait.
func (r *Reader) readAll(timeout context.Context, token chan struct{}, positions []Position, remoteWait time.Duration) {
	if len(positions) == 0 {
		return
	}
	select {
	case token <- struct{}{}:
	case <-timeout.Done():
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() { <-token }()
		spare := lagReads
		for _, p := range positions {
			if log := r.find(p.TopicID, p.Partition); log != nil {
				reads := r.advance(log, p, lagBatchesSkipped+spare, remoteWait)
				spare -= max(reads-lagBatchesSkipped, 0)
			}
		}
	}()
	select {
	case <-done:
	case <-timeout.Done():
	}
}

// advance continues the search of a position, and returns how many headers it has read.
func (r *Reader) advance(log *logstore.Partition, p Position, maxReads int, remoteWait time.Duration) (reads int) {
	defer r.containPanic()
	ctx, cancel := context.WithTimeout(context.Background(), remoteWait)
	defer cancel()
	p.Offset = max(p.Offset, log.LogStartOffset())
	s, highWatermark := r.cached(p), log.HighWatermark()
	for ; reads < maxReads && !s.settled(log, highWatermark); reads++ {
		var h header
		err := remotelog.Await(ctx, func() (err error) {
			h, err = r.read(log, s.offset)
			return err
		})
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, remotelog.ErrUnreadable) {
			break // the cache logs what is wrong with the bucket
		}
		if err != nil {
			if log.Err() == nil && s.offset >= log.LogStartOffset() { // otherwise it was deleted or has moved meanwhile
				r.failures.Warn(r.logger, "consumer lag in seconds is not known because a batch cannot be read",
					"topic", log.Topic, "partition", p.Partition, "offset", s.offset, "error", err)
			}
			break
		}
		if s.found, s.batch = !h.skip, h; h.skip {
			s.offset = h.nextOffset
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.remember(p, s)
	return reads
}

// cached returns the search of a position, or one that starts there.
func (r *Reader) cached(p Position) search {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s, ok := r.searches[p]; ok {
		return s
	}
	if s, ok := r.older[p]; ok {
		r.remember(p, s)
		return s
	}
	return search{offset: p.Offset}
}

// +checklocks:r.mu
func (r *Reader) remember(p Position, s search) {
	if r.searches == nil || len(r.searches) >= r.generation() {
		r.older, r.searches = r.searches, map[Position]search{}
	}
	r.searches[p] = s
	r.held.Set(searchHeapBytes * int64(len(r.searches)+len(r.older)))
}

// readHeader may wait for the disk.
func readHeader(log *logstore.Partition, offset int64) (header, error) {
	highWatermark, stable := log.HighWatermark(), log.LastStableOffset()
	slice, err := log.Reader().Read(logstore.ReadRequest{
		Offset:      offset,
		MaxBytes:    1,
		MinOneBatch: true,
		Isolation:   logstore.ReadUncommitted,
	})
	if err != nil {
		return header{}, err
	}
	defer slice.Release()
	if slice.Len == 0 { // compaction has removed the rest
		return header{timestampMs: Unknown, nextOffset: highWatermark, skip: true}, nil
	}
	var bytes [batch.HeaderBytes]byte
	if err := slice.CopyTo(bytes[:]); err != nil {
		return header{}, fmt.Errorf("reading the batch header at position %d: %w", slice.Offset, err)
	}
	v := batch.View(bytes[:])
	h := header{timestampMs: v.MaxTimestamp(), nextOffset: v.LastOffset() + 1, skip: v.IsControl() || v.RecordCount() == 0}
	if h.skip || !v.IsTransactional() {
		return h, nil
	}
	if h.undecided = stable < h.nextOffset; h.undecided {
		return h, nil
	}
	aborted, err := log.Reader().Aborted(nil, v.BaseOffset(), h.nextOffset, nil)
	h.skip = slices.ContainsFunc(aborted, func(a logstore.AbortedTxn) bool { return a.ProducerID == v.ProducerID() })
	return h, err
}
