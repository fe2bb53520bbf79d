package segment

import (
	"errors"
	"fmt"

	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/remotelog"
)

// LastHeaderSum returns the remotelog.HeaderSum of the last batch of a sealed segment. It leaves nothing
// open or mapped, because one eviction may ask thousands of segments. The caller holds a reference.
func (g *Segment) LastHeaderSum() (sum uint32, err error) {
	f, err := g.OpenAgain()
	if err != nil {
		return 0, err
	}
	defer closeReadOnly(f)
	if from := g.lastIndexed(); from > 0 {
		if sum, err = g.lastHeaderFrom(f, from); !errors.Is(err, logfile.ErrTorn) {
			return sum, err
		}
	}
	return g.lastHeaderFrom(f, 0)
}

// lastIndexed returns the position that the index file names last, or 0. It is only a hint: from a wrong
// one the headers do not lead to the end of the segment.
func (g *Segment) lastIndexed() int64 {
	f, err := g.env.fs.OpenFile(g.Path(layout.IndexSuffix), vfs.ReadOnly)
	if err != nil {
		return 0
	}
	defer closeReadOnly(f)
	var position [4]byte
	size, err := f.Size()
	if err != nil || size < index.OffsetEntryBytes {
		return 0
	}
	if _, err := f.ReadAt(position[:], size-int64(len(position))); err != nil {
		return 0
	}
	return int64(be32(position[:]))
}

func (g *Segment) lastHeaderFrom(f vfs.File, from int64) (uint32, error) {
	sc := logfile.Scanner{File: f, At: from, Size: g.SizeBytes.Load(), HeadersOnly: true}
	defer sc.Close()
	for {
		v, at, err := sc.Next()
		if err == nil && v == nil {
			err = logfile.ErrTorn
		}
		if err != nil {
			return 0, fmt.Errorf("%s at %d: %w", g.Path(layout.LogSuffix), at, err)
		}
		if sc.At == sc.Size {
			return remotelog.HeaderSum(v), nil
		}
	}
}
