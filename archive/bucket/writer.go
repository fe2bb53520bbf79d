package bucket

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/internal/objstore"
)

const (
	// bucketCompleteInterval is the time between two complete manifests, and bucketDeltas the most
	// deltas after one. They bound what a reader has to load, and a reader refuses more deltas.
	bucketCompleteInterval = time.Hour
	bucketDeltas           = 360
	// bucketGrace is how long objects stay after their last cut has left the window. A restore without
	// a claim, or a leader with an old cut, may still read them.
	bucketGrace = time.Hour
	// bucketUploadLife is how long an upload may wait for a cut that names it, before it is an orphan.
	bucketUploadLife = 24 * time.Hour
)

// Writer is the holder of a claim. Only one goroutine at a time may call Commit, and one Collect.
// Everything else may run beside them.
type Writer struct {
	store     objstore.Store
	term      Term
	clusterID string
	window    time.Duration
	clock     func() time.Time
	broken    func(error)
	reserved  func(objects int)
	place     *Place // nil for a restore
	restoring bool   // the term continues another cut than the newest: a restore or a salvage

	// committed is the last manifest that Commit has reported, or the one that was loaded.
	committed atomic.Pointer[manifest]

	// These belong to Commit.
	last      *manifest // the newest that is in the bucket or in pending; nil in an empty bucket
	pending   []byte    // the content of last, until its PUT has succeeded
	deposed   error
	baseAgeMs int64 // the age at baseTime
	baseTime  time.Time
	// readmitted says that the next cut names objects that earlier cuts have dropped.
	readmitted bool
	// parentTime is the time of the last cut of the terms before. idle is the time from its upload to the
	// claim, by the store's clock.
	parentTime time.Time
	idle       time.Duration

	collector collector

	mu sync.Mutex
	// +checklocks:mu
	nextObject uint64
	// uploads has the objects that no committed cut has named yet, with the end of their upload.
	// +checklocks:mu
	uploads map[ObjectID]time.Time
}

func newWriter(s objstore.Store, term Term, clusterID string, o Options) *Writer {
	if o.Clock == nil {
		o.Clock = time.Now
	}
	return &Writer{store: s, term: term, clusterID: clusterID, window: o.Window, clock: o.Clock, broken: o.Broken, reserved: o.Reserved, nextObject: 1, uploads: map[ObjectID]time.Time{}}
}

// begin makes base, which may be nil, the manifest that the term continues. newest is the bucket's.
func (w *Writer) begin(ctx context.Context, base *manifest, newest listed) (*Writer, error) {
	own, err := w.checkClaim(ctx)
	if err != nil {
		return nil, err
	}
	if w.window < 0 && base == nil {
		w.window = limits.BucketRestoreWindow
	} else if w.window < 0 {
		w.window = clock.FromMillis(base.windowMs)
	}
	w.last, w.baseTime = base, w.clock()
	if base != nil {
		w.parentTime, w.idle = newest.time(), own.Modified.Sub(newest.modified)
		w.committed.Store(base)
	}
	return w, nil
}

// Term returns the term that the writer has claimed.
func (w *Writer) Term() Term { return w.term }

// Cut returns the last committed cut, or the one that was loaded. It is nil in an empty bucket.
func (w *Writer) Cut() *Cut {
	if m := w.committed.Load(); m != nil {
		return m.cut
	}
	return nil
}

// Put uploads a pack or a chunk under a new key. A cut may name it within bucketUploadLife.
func (w *Writer) Put(ctx context.Context, kind Kind, body io.ReaderAt, sizeBytes int64) (ObjectID, error) {
	w.mu.Lock()
	id := ObjectID{w.term, w.nextObject, kind}
	w.nextObject++
	w.uploads[id] = time.Time{}
	w.mu.Unlock()

	err := w.store.Put(ctx, id.Key(), body, sizeBytes)

	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		delete(w.uploads, id)
		return ObjectID{}, err
	}
	w.uploads[id] = w.clock()
	return id, nil
}

// Commit makes c the bucket's newest cut. After an error other than ErrDeposed, c may or may not have
// become a cut, and the caller goes on with the next. An unchanged cut gets a manifest too, by which a
// restore sees that the cluster runs.
func (w *Writer) Commit(ctx context.Context, c *Cut) error {
	if w.deposed != nil {
		return w.deposed
	}
	// A manifest whose PUT failed may still arrive. So it is repeated as it was, and the chain has no gap.
	if err := w.flush(ctx); err != nil {
		return err
	}
	c = sorted(c)
	added, err := w.addedObjects(c)
	if err != nil {
		return err
	}
	broken, err := w.chainIsBroken(ctx)
	if err != nil {
		return err
	}
	if err := w.write(ctx, w.nextHeader(c, broken || w.readmitted), c); err != nil {
		return err
	}
	w.committed.Store(w.last)
	w.readmitted = false

	now := w.clock()
	w.mu.Lock()
	defer w.mu.Unlock()
	waiting := map[ObjectID]time.Time{} // a map never shrinks, and the first cut of a bucket adds everything
	for id, ended := range w.uploads {
		if !added[id] && (ended.IsZero() || now.Sub(ended) < bucketUploadLife) {
			waiting[id] = ended
		}
	}
	w.uploads = waiting
	return nil
}

// sorted returns a copy of a cut with its lists in order.
func sorted(c *Cut) *Cut {
	out := *c
	out.Files = slices.SortedFunc(slices.Values(c.Files), compareFiles)
	out.Partitions = slices.SortedFunc(slices.Values(c.Partitions), comparePartitions)
	for i, p := range out.Partitions {
		if !slices.IsSortedFunc(p.Files, compareFiles) {
			changed := *p
			changed.Files = slices.SortedFunc(slices.Values(p.Files), compareFiles)
			out.Partitions[i] = &changed
		}
	}
	return &out
}

// objectsBeyond returns the objects that c names and other, which may be nil, does not.
func objectsBeyond(c, other *Cut) map[ObjectID]bool {
	found := map[ObjectID]bool{}
	if other == nil {
		other = new(Cut)
	}
	for _, p := range c.Partitions {
		q := other.Partition(p.Name)
		if q == p {
			continue
		} else if q == nil {
			q = new(Partition)
		}
		for _, s := range p.Segments {
			extents := s.Extents
			if same := q.Segment(s.Base); same != nil {
				extents = extents[commonExtents(same.Extents, extents):]
			}
			for _, e := range extents {
				found[e.Object] = true
			}
		}
	}
	if len(found) > 0 {
		for id := range other.objects() {
			delete(found, id)
		}
	}
	return found
}

// addedObjects returns the uploads that c names first, and refuses objects that may have been deleted.
func (w *Writer) addedObjects(c *Cut) (map[ObjectID]bool, error) {
	added := objectsBeyond(c, w.Cut())
	w.mu.Lock()
	defer w.mu.Unlock()
	for id := range added {
		if w.uploads[id].IsZero() {
			return nil, errorf(ErrDropped, "the cut names %s/%s, which is neither in the cut before it nor a recent upload", w.store, id.Key())
		}
	}
	return added, nil
}

// chainIsBroken looks at every few deltas for a manifest that has gone, without which no further delta could be read.
func (w *Writer) chainIsBroken(ctx context.Context) (bool, error) {
	if w.last == nil || w.last.name.Term != w.term {
		return false, nil
	}
	id := w.last.history[len(w.last.history)-1].start.CutID
	if (w.last.name.Number+1-id.Number)%limits.BucketCheckDeltas != 0 {
		return false, nil
	}
	list, err := listManifests(ctx, w.store, manifestsPrefix+id.String())
	for _, l := range list {
		if l.CutID == id {
			id.Number++
		}
	}
	if err != nil || id.Number > w.last.name.Number {
		return false, err
	}
	if w.broken != nil {
		w.broken(errGap(w.store, id))
	}
	return true, nil
}

func (w *Writer) nextHeader(c *Cut, newChain bool) header {
	h := header{name: manifestName{CutID{w.term, 1}, c.Time.UnixMilli(), true}, clusterID: w.clusterID, windowMs: w.window.Milliseconds()}
	now, last := w.clock(), w.last
	if last == nil {
		w.baseTime = now
		return w.completed(h, nil, c)
	}
	history := slices.Clone(last.history)
	newest := &history[len(history)-1]
	first := last.name.Term != w.term
	if !first || !w.restoring { // a restore got the length from the listing
		newest.deltas = int(last.name.Number - newest.start.Number)
	}
	if first {
		// No monotonic clock spans two processes. Time counts only as far as the broker's clock and the
		// store's agree, so that a jump of one of them expires nothing.
		elapsed := min(c.Time.Round(0).Sub(w.parentTime), w.idle+now.Sub(w.baseTime))
		h.ageMs = last.ageMs + max(elapsed, 0).Milliseconds()
		w.baseAgeMs = h.ageMs - now.Sub(w.baseTime).Milliseconds()
		return w.completed(h, history, c)
	}
	h.name.Number = last.name.Number + 1
	h.ageMs = max(w.baseAgeMs+now.Sub(w.baseTime).Milliseconds(), last.ageMs)
	if newChain || h.ageMs-newest.ageMs >= bucketCompleteInterval.Milliseconds() || newest.deltas >= bucketDeltas || last.spentBytes > bucketChainBytes/2 {
		return w.completed(h, history, c)
	}
	h.name.complete = false
	return h
}

// completed adds what only a complete manifest has. The chains that it leaves out may be deleted.
func (w *Writer) completed(h header, history []chain, c *Cut) header {
	h.history = append(history, chain{start: h.name, ageMs: h.ageMs, restored: w.readmitted || w.restoring && h.name.Number == 1})
	for len(h.history) > 1 && h.history[1].ageMs < h.ageMs-h.windowMs-bucketGrace.Milliseconds() {
		h.history = h.history[1:]
	}
	// If this commit fails, the next cut may be built on the last committed one again.
	held := map[ObjectID]bool{}
	if before := w.Cut(); before != nil {
		held = objectsBeyond(before, c)
	}
	w.mu.Lock()
	for id := range w.uploads {
		held[id] = true
	}
	h.nextObject = w.nextObject
	w.mu.Unlock()
	for id := range c.objects() {
		delete(held, id)
	}
	h.held = slices.SortedFunc(maps.Keys(held), ObjectID.compare)
	return h
}

// write makes a manifest the last one, uploads it and checks the claim. Reading it back first keeps a cut
// that no reader would accept out of the bucket.
func (w *Writer) write(ctx context.Context, h header, c *Cut) error {
	content, err := encodeManifest(h, w.last, c)
	var m *manifest
	if err == nil {
		m, err = (&decoder{codec: codec{visit: func(*Partition) {}}}).decode(h.name, content, w.last)
	}
	if err != nil {
		return fmt.Errorf("cannot make a manifest of the cut: %w", err)
	}
	c.ID, c.ClusterID, c.Time = m.cut.ID, m.cut.ClusterID, m.cut.Time
	m.cut, m.held = c, nil
	before := w.last
	w.last, w.pending = m, content
	if err = w.flush(ctx); err == nil {
		_, err = w.checkClaim(ctx)
	}
	if err != nil { // the caller may reuse the memory of a cut that has failed, and the next delta needs it
		var decodeErr error
		if w.last, decodeErr = new(decoder).decode(h.name, content, before); decodeErr != nil {
			panic("bucket: a manifest was readable a moment ago: " + decodeErr.Error())
		}
	}
	return err
}

func (w *Writer) flush(ctx context.Context) error {
	if w.pending == nil {
		return nil
	}
	err := w.store.Put(ctx, w.last.name.key(), bytes.NewReader(w.pending), int64(len(w.pending)))
	if err == nil {
		w.pending = nil
	}
	return err
}
