package segment

import (
	"time"

	"kaas/internal/base/vfs"
)

// WindowRules is ignored by NewEnv.
//
// Deprecated: appends are neither mapped nor padded.
type WindowRules struct {
	Bytes    int64
	Batches  int32
	Least    int64
	Eager    bool
	PadBytes int64
	PadEager bool
	Clock    func() time.Duration
}

// Appending is ignored by Write.
//
// Deprecated: Append needs none of it.
type Appending struct {
	SegmentBytes int64
	Synced       bool
	Journaled    bool
	NoZeros      bool
	NowMs        int64
}

// Write calls Append.
//
// Deprecated: use Append.
func (g *Segment) Write(f vfs.File, b []byte, at int64, _ *Appending) error {
	return g.Append(f, b, at)
}

// WindowEnds returns false.
//
// Deprecated: appends are not mapped.
func (g *Segment) WindowEnds(int, *Appending) bool { return false }

// MoveWindowEarly does nothing.
//
// Deprecated: appends are not mapped.
func (g *Segment) MoveWindowEarly(int64) {}

// FlushWindow does nothing.
//
// Deprecated: appends are not mapped.
func (g *Segment) FlushWindow() {}
