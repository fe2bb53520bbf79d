package tier

import (
	"fmt"
	"slices"
	"testing"

	"kaas/logstore/remote"
	"kaas/logstore/remotelog"
	"kaas/logstore/segment"
)

// entries returns segments of 10 offsets and 100 bytes.
func entries(bases ...int64) (all []remotelog.Segment) {
	for _, base := range bases {
		all = append(all, remotelog.Segment{BaseOffset: base, EndOffset: base + 10, SizeBytes: 100, Locator: fmt.Sprint(base)})
	}
	return all
}

func locals(bases ...int64) (all []*segment.Segment) {
	for _, e := range entries(bases...) {
		g := &segment.Segment{BaseOffset: e.BaseOffset}
		g.EndOffset.Store(e.EndOffset)
		g.SizeBytes.Store(e.SizeBytes)
		all = append(all, g)
	}
	return all
}

func TestSegmentInBothListsCountsAsLocal(t *testing.T) {
	var r archive
	list := remote.NewList(&remotelog.File{Segments: entries(0, 10, 20)}, nil)
	r.permit(entries(0, 10, 20))
	if got, err := list.Between(10, 20); err != nil || !slices.Equal(got, entries(10)) {
		t.Errorf("between 10 and 20: %v, %v", got, err)
	}
	local := view{Remote: list, Segments: locals(20, 30, 40), Stable: 50, End: 50}
	want := remotelog.Tiers{
		LocalStartOffset: 20, LastTieredOffset: 29, PendingUploadOffset: 30,
		RemoteBytes: 200, RemoteSegments: 2, TieredBytes: 300, TieredSegments: 3, LagBytes: 100, LagSegments: 1,
	}
	if got := r.tiers(local, true); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	r.withdraw(local.Segments)
	if _, permitted := r.evictable(local.Segments, 50, nil); permitted || r.tiers(local, true) != want {
		t.Errorf("withdrawn: eviction permitted %t, %+v", permitted, r.tiers(local, true))
	}
}

func TestOnlyStableArchivedAndSeenSegmentsMayGo(t *testing.T) {
	var r archive
	r.permit(entries(0, 10, 20))
	due, seen := locals(0, 10, 20), entries(0, 10)
	due[2].SizeBytes.Add(1)
	seen[1].Locator = "older"
	for stable, archived := range map[int64]int{19: 1, 29: 2, 30: 2} {
		e, _ := r.evictable(due, stable, seen)
		if len(e.Archived) != archived || e.Seen != 1 || e.Differs != (stable == 30) {
			t.Errorf("stable offset %d: %+v", stable, e)
		}
	}
}

// slowReader leaves it to the test to end each search.
type slowReader struct {
	remotelog.Reader
	searches []func([]remotelog.Segment)
}

func (r *slowReader) Confirm(_ remotelog.Log, _ []remotelog.Segment, done func([]remotelog.Segment)) {
	r.searches = append(r.searches, done)
}

func TestOneSearchRunsAtATime(t *testing.T) {
	var r archive
	var reader slowReader
	var confirm func([]remotelog.Segment)
	confirm = func(segments []remotelog.Segment) { r.confirm(remote.Bucket{Reader: &reader}, segments, confirm) }
	want := func(n int) {
		t.Helper()
		if len(reader.searches) != n {
			t.Fatalf("%d searches, want %d", len(reader.searches), n)
		}
	}
	confirm(entries(0))
	confirm(entries(0))
	want(1)
	reader.searches[0](entries(0))
	want(2)
	reader.searches[1](nil)
	want(2)
}

func TestStallBelongsToTheFirstSegment(t *testing.T) {
	var r archive
	all := locals(0, 10)
	r.noteDue(all, 100)
	r.noteDue(all, 350)
	if kept, gone := r.stalledMs(all), r.stalledMs(all[1:]); kept != 250 || gone != 0 {
		t.Errorf("%d ms with the segment, %d ms without", kept, gone)
	}
	r.noteDue(all[1:], 400)
	if ms := r.stalledMs(all[1:]); ms != 0 {
		t.Errorf("the next segment has inherited %d ms", ms)
	}
}
