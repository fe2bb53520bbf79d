package remote

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"kaas/logstore/index"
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
