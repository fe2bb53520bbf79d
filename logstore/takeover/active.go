package takeover

import (
	"math"

	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
)

// indexFiles are the contents of a segment's two indexes, or the reason why they cannot be used.
type indexFiles struct {
	base           int64
	offsets, times []byte
	err            error
}

func (st *staging) readIndexes(dir string, base int64) *indexFiles {
	f := &indexFiles{base: base}
	offsets := layout.SegmentFile(dir, base, layout.IndexSuffix)
	times := layout.SegmentFile(dir, base, layout.TimeIndexSuffix)
	f.offsets, f.times, f.err = index.ReadFiles(st.fs, offsets, times, math.MaxInt64, nil)
	return f
}

// activeIndexes returns the base offset of the active segment and the names of its two indexes, or
// no names. The copy never keeps these files, so they are read in place and not linked. They belong
// to the linked log if the second listing still shows no sums, which a compaction writes first.
func activeIndexes(entries []vfs.Entry) (active int64, names []string) {
	for _, e := range entries {
		switch kind, base, suffix := recovery.KindOf(e); {
		case kind == recovery.KindSwapFile:
			return 0, nil // it is not yet known which segments there are
		case kind == recovery.KindSegmentFile && suffix == layout.LogSuffix:
			active = max(active, base)
		}
	}
	name := func(suffix string) string { return layout.SegmentFile("", active, suffix) }
	offsets, times := name(layout.IndexSuffix), name(layout.TimeIndexSuffix)
	complete := has(entries, name(layout.LogSuffix)) && has(entries, offsets) && has(entries, times)
	if !complete || has(entries, name(layout.SumsSuffix)) {
		return 0, nil
	}
	return active, []string{offsets, times}
}

// ownersIndexes returns nil if one of the files is missing.
func (st *staging) ownersIndexes(g *segment) *indexFiles {
	if st.active != nil && st.active.base == g.Base {
		return st.active
	}
	if !st.names[g.name(layout.IndexSuffix)] || !st.names[g.name(layout.TimeIndexSuffix)] {
		return nil
	}
	return st.readIndexes(st.path, g.Base)
}
