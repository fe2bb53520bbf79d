package bucket

import (
	"context"
	"errors"
	"slices"
	"time"

	"kaas/internal/clock"
	"kaas/internal/objstore"
)

// timeline is the cuts that count, oldest first. It lacks what a deposed term wrote after its successor had
// loaded the bucket.
type timeline struct {
	store  objstore.Store
	list   []listed
	points []point
	// head is the newest readable complete manifest. The last chain of its history has its length.
	head *manifest
}

// point is a cut, or the first manifest that a chain has lost.
type point struct {
	timeMs, ageMs int64
	at            int // in the listing
	err           error
}

func readTimeline(ctx context.Context, s objstore.Store, list []listed) (*timeline, error) {
	t, d := &timeline{store: s, list: list}, decoder{headerOnly: true}
	var damage error
	for _, l := range slices.Backward(list) {
		if !l.complete {
			continue
		}
		m, err := d.read(ctx, s, l)
		if err == nil {
			t.head = m
			break
		} else if !errors.Is(err, ErrDamaged) {
			return nil, err
		}
		damage = err
	}
	if t.head == nil && damage != nil {
		return nil, damage
	} else if t.head == nil {
		return nil, errGap(s, CutID{list[0].Term, list[0].Number - 1})
	}
	history := t.head.history
	for i, c := range history[:len(history)-1] {
		t.add(c, history[i+1].ageMs)
	}
	newest := &history[len(history)-1]
	first, _ := t.find(newest.start.CutID)
	for newest.deltas = 0; t.has(*newest, first, newest.deltas+1); {
		newest.deltas++
	}
	if first+newest.deltas < len(list)-1 { // later manifests exist, and none of them can be read
		newest.deltas++
	}
	t.add(*newest, newest.ageMs+bucketCompleteInterval.Milliseconds())
	if damage != nil {
		t.points[len(t.points)-1].err = damage
	}
	return t, nil
}

func (t *timeline) find(id CutID) (int, bool) {
	return slices.BinarySearchFunc(t.list, id, func(l listed, id CutID) int { return l.Compare(id) })
}

// has reports whether the listing, in which a chain begins at first, has the chain's manifest n.
func (t *timeline) has(c chain, first, n int) bool {
	if first+n >= len(t.list) {
		return false
	}
	l := t.list[first+n]
	return l.CutID == CutID{c.start.Term, c.start.Number + uint64(n)} && l.complete == (n == 0)
}

// add appends the cuts of a chain. The age of a delta is estimated from its time.
func (t *timeline) add(c chain, endAgeMs int64) {
	first, _ := t.find(c.start.CutID)
	p := point{timeMs: c.start.timeMs - 1, ageMs: c.ageMs}
	for n := 0; n <= c.deltas && p.err == nil; n++ {
		if t.has(c, first, n) {
			p.at, p.timeMs = first+n, t.list[first+n].timeMs
			p.ageMs = min(max(c.ageMs+p.timeMs-c.start.timeMs, p.ageMs), endAgeMs)
		} else {
			p.timeMs++
			p.err = errGap(t.store, CutID{c.start.Term, c.start.Number + uint64(n)})
		}
		t.points = append(t.points, p)
	}
}

func (t *timeline) newest() point { return t.points[len(t.points)-1] }

// window returns the points that were the newest at some time of the restore window.
func (t *timeline) window() []point {
	points := t.points
	for len(points) > 1 && points[1].ageMs < t.newest().ageMs-t.head.windowMs {
		points = points[1:]
	}
	return points
}

// upTo returns the listing up to the newest cut at or before a time.
func (t *timeline) upTo(at time.Time) ([]listed, error) {
	points := t.window()
	for _, p := range slices.Backward(points) {
		if p.timeMs <= at.UnixMilli() {
			return t.list[:p.at+1], withRemedy(p.err)
		}
	}
	format := func(timeMs int64) string { return time.UnixMilli(timeMs).UTC().Format("2006-01-02T15:04:05.000Z") }
	return nil, errorf(ErrTooOld, "%s has no cut at or before %s. Its restore window (object.storage.restore.window.ms) is %v, and has the cuts from %s to %s",
		t.store, format(at.UnixMilli()), clock.FromMillis(t.head.windowMs), format(points[0].timeMs), format(t.newest().timeMs))
}

// CutInfo describes a restorable cut.
type CutInfo struct {
	ID   CutID
	Time time.Time
}

// Cuts returns the cuts of the restore window, oldest first. If manifests are missing, it returns
// the cuts that do not need them together with an ErrDamaged.
func Cuts(ctx context.Context, s objstore.Store) (cuts []CutInfo, err error) {
	list, err := listCuts(ctx, s)
	if err != nil {
		return nil, err
	}
	t, err := readTimeline(ctx, s, list)
	if err != nil {
		return nil, err
	}
	for _, p := range t.window() {
		if p.err != nil {
			err = p.err
		} else {
			cuts = append(cuts, CutInfo{list[p.at].CutID, list[p.at].time()})
		}
	}
	return cuts, err
}
