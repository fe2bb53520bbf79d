package tier

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"kaas/internal/base/remotelog"
	"kaas/logstore/index"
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

func listOf(bases ...int64) *List { return NewList(&remotelog.File{Segments: entries(bases...)}, nil) }

func TestSegmentInBothListsCountsAsLocal(t *testing.T) {
	var r Remote
	r.Publish(listOf(0, 10, 20))
	r.SetArchived(entries(0, 10, 20))
	if got, err := r.List().Between(10, 20); err != nil || !slices.Equal(got, entries(10)) {
		t.Errorf("between 10 and 20: %v, %v", got, err)
	}
	local := Local{Segments: locals(20, 30, 40), Stable: 50, End: 50}
	want := remotelog.Tiers{
		LocalStartOffset: 20, LastTieredOffset: 29, PendingUploadOffset: 30,
		RemoteBytes: 200, RemoteSegments: 2, TieredBytes: 300, TieredSegments: 3, LagBytes: 100, LagSegments: 1,
	}
	if got := r.Tiers(local, true); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	r.Withdraw(local.Segments)
	if _, permitted := r.Evictable(local.Segments, 50, nil); permitted || r.Tiers(local, true) != want {
		t.Errorf("withdrawn: eviction permitted %t, %+v", permitted, r.Tiers(local, true))
	}
}

func TestLostListFailsRemoteReadsAndNeedsAWholeReplacement(t *testing.T) {
	l := NewList(nil, errors.New("damaged"))
	if _, err := l.Between(19, 20); !errors.Is(err, segment.ErrStorage) {
		t.Errorf("a remote offset: %v", err)
	}
	if _, err := l.Between(20, 20); err != nil {
		t.Errorf("a local offset: %v", err)
	}
	for f, whole := range map[*remotelog.File]bool{
		{Segments: entries(0, 10)}:           true,
		{LogStart: 25}:                       true,
		{}:                                   false,
		{Segments: entries(0)}:               false,
		{Segments: entries(10)}:              false,
		{LogStart: 25, TopicID: [16]byte{1}}: false,
	} {
		if _, err := CheckRebuilt(f, [16]byte{}, 20); (err == nil) != whole {
			t.Errorf("%+v: %v", f, err)
		}
	}
}

func TestChangesLeaveThePublishedListAlone(t *testing.T) {
	aborted := []index.AbortedTxn{{LastOffset: 5}, {LastOffset: 25}}
	l := NewList(&remotelog.File{Segments: entries(0, 10), Aborted: slices.Clone(aborted)}, nil)
	all := []index.AbortedTxn{{LastOffset: 5}, {LastOffset: 22}, {LastOffset: 25}}
	f := l.Extended([16]byte{}, entries(20), all[1:])
	if !slices.Equal(f.Segments, entries(0, 10, 20)) || !slices.Equal(f.Aborted, all) {
		t.Errorf("extended: %+v", f)
	}
	again := entries(0, 10)
	again[0].Locator, again[0].LastHeaderSum = "other records", 1
	again[1].Locator = "newer"
	if f, moved := l.Relocated(again); moved != 1 || f.Segments[1].Locator != "newer" {
		t.Errorf("relocated %d: %+v", moved, f)
	}
	for start, want := range map[int64]bool{9: false, 10: true} {
		if _, changed := l.Trimmed(start, 20); changed != want {
			t.Errorf("trimmed at %d: changed is %t", start, changed)
		}
	}
	if !slices.Equal(l.file.Segments, entries(0, 10)) || !slices.Equal(l.file.Aborted, aborted) {
		t.Errorf("the list has changed: %+v", l.file)
	}
}

func TestOnlyStableArchivedAndSeenSegmentsMayGo(t *testing.T) {
	var r Remote
	r.SetArchived(entries(0, 10, 20))
	due, seen := locals(0, 10, 20), entries(0, 10)
	due[2].SizeBytes.Add(1)
	seen[1].Locator = "older"
	for stable, archived := range map[int64]int{19: 1, 29: 2, 30: 2} {
		e, _ := r.Evictable(due, stable, seen)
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
	var r Remote
	var reader slowReader
	var confirm func([]remotelog.Segment)
	confirm = func(segments []remotelog.Segment) { r.Confirm(Bucket{Reader: &reader}, segments, confirm) }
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
	var r Remote
	all := locals(0, 10)
	r.NoteDue(all, 100)
	r.NoteDue(all, 350)
	if kept, gone := r.StalledMs(all), r.StalledMs(all[1:]); kept != 250 || gone != 0 {
		t.Errorf("%d ms with the segment, %d ms without", kept, gone)
	}
	r.NoteDue(all[1:], 400)
	if ms := r.StalledMs(all[1:]); ms != 0 {
		t.Errorf("the next segment has inherited %d ms", ms)
	}
}
