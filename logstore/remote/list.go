package remote

import (
	"fmt"
	"slices"
	"sort"

	"kaas/logstore/index"
	"kaas/logstore/remotelog"
	"kaas/logstore/segment"
)

// List is the part of a log before its first local segment. It is immutable. A log that is all
// local has a nil List, which the methods accept unless they say otherwise.
type List struct {
	file      remotelog.File // empty if lost is set
	sizeBytes int64
	lost      error
}

// NewList returns the list of a file, or one that stands for a lost file.
func NewList(f *remotelog.File, lost error) *List {
	switch {
	case lost != nil:
		return &List{lost: lost}
	case f == nil || len(f.Segments) == 0:
		return nil
	}
	return &List{file: *f, sizeBytes: f.Summary().SizeBytes}
}

// Lost says why kaas-remote has to be rebuilt, or is nil.
func (l *List) Lost() error {
	if l == nil {
		return nil
	}
	return l.lost
}

// Segments returns the segments, which must not be changed. l must not be nil.
func (l *List) Segments() []remotelog.Segment { return l.file.Segments }

// SizeBytes is the size of all segments. l must not be nil.
func (l *List) SizeBytes() int64 { return l.sizeBytes }

// Counts returns the numbers of segments and of aborted transactions. l must not be nil.
func (l *List) Counts() (segments, aborted int64) {
	return int64(len(l.file.Segments)), int64(len(l.file.Aborted))
}

// AbortedBefore returns the aborted transactions whose markers are not in the local segments.
// l must not be nil.
func (l *List) AbortedBefore(localStart int64) []index.AbortedTxn {
	all := l.file.Aborted
	return all[:sort.Search(len(all), func(i int) bool { return all[i].LastOffset >= localStart })]
}

// Between returns the segments with offsets in [from, localStart). localStart is the base offset of
// a segment of a local list that the caller has loaded before l.
func (l *List) Between(from, localStart int64) ([]remotelog.Segment, error) {
	if l == nil || from >= localStart {
		return nil, nil
	}
	if l.lost != nil {
		return nil, fmt.Errorf("%w: %w", segment.ErrStorage, l.lost)
	}
	all := l.file.Segments
	all = all[:sort.Search(len(all), func(i int) bool { return all[i].BaseOffset >= localStart })]
	return all[sort.Search(len(all), func(i int) bool { return all[i].EndOffset > from }):], nil
}

// Extended returns the file after the eviction of one or more segments with these transactions.
func (l *List) Extended(topicID [16]byte, evicted []remotelog.Segment,
	aborted []index.AbortedTxn) *remotelog.File {
	f := &remotelog.File{TopicID: topicID}
	if l != nil {
		f.Segments = l.file.Segments
		f.Aborted = slices.Clip(l.AbortedBefore(evicted[0].BaseOffset))
	}
	f.Segments = slices.Concat(f.Segments, evicted)
	f.Aborted = append(f.Aborted, aborted...)
	return f
}

// Trimmed returns the file without what lies below the log start, and whether it has to be written.
// l must not be nil.
func (l *List) Trimmed(logStart, localStart int64) (f *remotelog.File, changed bool) {
	f = l.file.From(logStart)
	return f, len(f.Segments) < len(l.file.Segments) || logStart >= localStart
}

// Relocated returns the file with the objects that archived has for the same segments, and how many
// of them are new. l must not be nil.
func (l *List) Relocated(archived []remotelog.Segment) (*remotelog.File, int) {
	f, moved := l.file, 0
	f.Segments = slices.Clone(f.Segments)
	for i := range f.Segments {
		s := &f.Segments[i]
		for len(archived) > 0 && archived[0].BaseOffset < s.BaseOffset {
			archived = archived[1:]
		}
		if len(archived) == 0 {
			break
		}
		a := &archived[0]
		same := a.BaseOffset == s.BaseOffset && a.EndOffset == s.EndOffset &&
			a.SizeBytes == s.SizeBytes && a.LastHeaderSum == s.LastHeaderSum
		if same && a.Locator != s.Locator {
			s.Locator = a.Locator
			moved++
		}
	}
	return &f, moved
}

// CheckRebuilt returns the log start of a file from the bucket, if it can replace a lost one.
func CheckRebuilt(f *remotelog.File, topicID [16]byte, localStart int64) (logStart int64, err error) {
	start := min(f.LogStart, localStart)
	whole := start == localStart
	if n := len(f.Segments); n > 0 {
		whole = f.Segments[0].BaseOffset <= start && f.Segments[n-1].EndOffset == localStart
	}
	if !whole || f.TopicID != topicID {
		return 0, fmt.Errorf("the bucket does not have the segments of offsets %d to %d", start, localStart-1)
	}
	return start, nil
}
