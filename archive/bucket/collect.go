package bucket

import (
	"context"
	"errors"
	"slices"
	"time"

	"kaas/internal/objstore"
)

const (
	// bucketCollectRetry is the pause after a deletion that failed, since each attempt lists the bucket.
	bucketCollectRetry = 5 * time.Minute
	// bucketSegmentsPerHour spaces the listings of segment objects, so that they cost ten requests an
	// hour. bucketListingInterval is the longest time between two.
	bucketSegmentsPerHour = 10_000
	bucketListingInterval = 24 * time.Hour
)

// collector is the state of Collect. It only saves requests: what may be deleted follows from the bucket.
type collector struct {
	settled     bool  // the volume knows that the term has committed
	floor       CutID // up to which the bucket was cleaned
	retryAt     time.Time
	segmentsDue time.Time
}

func listObjects(ctx context.Context, s objstore.Store, kind Kind) (ids []ObjectID, err error) {
	objects, err := s.List(ctx, kind.prefix(), "")
	for _, o := range objects {
		if id, ok := parseObjectKey(kind, o.Key); ok {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// Collect deletes what no cut of the committed history names and no later cut can name. It makes no request
// unless the history has lost a chain since the last call.
func (w *Writer) Collect(ctx context.Context) error {
	m, c := w.committed.Load(), &w.collector
	if m == nil || m.name.Term != w.term || w.clock().Before(c.retryAt) {
		return nil
	}
	var settleErr, err error
	if w.place != nil && !c.settled {
		settleErr = w.place.settle(w.store, w.term)
		c.settled = settleErr == nil
	}
	if floor := m.history[0].start.CutID; floor != c.floor {
		var pinned bool
		if pinned, err = w.awaitsPin(m.cut); err == nil && !pinned {
			if err = w.collect(ctx, m.history); err == nil {
				c.floor = floor
			}
		}
	}
	if err = errors.Join(err, settleErr); err != nil {
		c.retryAt = w.clock().Add(bucketCollectRetry)
	}
	return err
}

// collect rests on the floor, the oldest manifest of the history. A cut after it names only what the
// floor or a restore names or holds, and what was uploaded later. Every later writer and every
// restore has this floor or a higher one, so a deletion is safe however late it arrives.
func (w *Writer) collect(ctx context.Context, history []chain) error {
	manifests, err := listManifests(ctx, w.store, "")
	if err != nil {
		return err
	}
	keep, limit, err := w.needed(ctx, history, manifests)
	if err != nil {
		return err
	}
	var keys []string
	for _, l := range manifests { // first, so that no manifest outlives its objects
		if l.Compare(history[0].start.CutID) < 0 {
			keys = append(keys, l.key())
		}
	}
	if err := w.remove(ctx, keys); err != nil {
		return err
	}
	for kind := KindPack; kind <= KindSegment; kind++ {
		if kind == KindSegment && w.clock().Before(w.collector.segmentsDue) {
			continue
		}
		ids, err := listObjects(ctx, w.store, kind)
		if err != nil {
			return err
		}
		keys = nil
		for _, id := range ids {
			if id.compare(limit) < 0 && !keep[id] {
				keys = append(keys, id.Key())
			}
		}
		if kind == KindSegment {
			if keys, err = w.withoutReserved(ctx, keys); err != nil {
				return err
			}
		}
		if err := w.remove(ctx, keys); err != nil {
			return err
		}
		if kind == KindSegment {
			hours := (len(ids) - len(keys)) / bucketSegmentsPerHour
			w.collector.segmentsDue = w.clock().Add(min(time.Duration(hours)*time.Hour, bucketListingInterval))
		}
	}
	claims, err := listClaims(ctx, w.store)
	if err != nil {
		return err
	}
	keys = nil
	for _, c := range claims {
		if c.Compare(w.term) < 0 {
			keys = append(keys, c.Key)
		}
	}
	return w.remove(ctx, keys)
}

// needed returns the objects below a limit that must stay. Everything from the limit on stays too.
func (w *Writer) needed(ctx context.Context, history []chain, manifests []listed) (keep map[ObjectID]bool, limit ObjectID, err error) {
	keep = map[ObjectID]bool{}
	d := decoder{codec: codec{visit: func(p *Partition) {
		for id := range (&Cut{Partitions: []*Partition{p}}).objects() {
			keep[id] = true
		}
	}}}
	for i, c := range history {
		if i > 0 && !c.restored {
			continue
		}
		at := slices.IndexFunc(manifests, func(l listed) bool { return l.manifestName == c.start })
		if at < 0 {
			return nil, limit, errGap(w.store, c.start.CutID)
		}
		m, err := d.read(ctx, w.store, manifests[at])
		if err != nil {
			return nil, limit, err
		}
		for _, id := range m.held {
			keep[id] = true
		}
		if i == 0 {
			limit = ObjectID{Term: c.start.Term, Number: m.nextObject}
		}
	}
	return keep, limit, nil
}

func (w *Writer) remove(ctx context.Context, keys []string) error {
	if len(keys) == 0 {
		return nil
	}
	return w.store.Delete(ctx, keys)
}
