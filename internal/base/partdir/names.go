package partdir

import (
	"slices"
	"strings"

	"kaas/internal/base/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
)

// Kind is what the name of an entry says about it.
type Kind int

const (
	Foreign     Kind = iota // no part of the log, and left alone; so is <base>.<epoch>.log
	Leftover                // *.deleted, *.cleaned and *.tmp
	SegmentFile             // a log, or a file that describes it
	SwapFile                // such a file of a compaction that has not finished
	Snapshot
	Damaged   // bytes that were taken out of the log
	StraySwap // a swap file that was set aside
	Journal   // what an earlier start has kept of the commit journal
	Metadata  // a small file about the whole log
	MovedMark
	Remote // kaas-remote or its guard
)

// KindOf classifies an entry. base and suffix are those of layout.ParseSegmentFile.
func KindOf(e vfs.Entry) (kind Kind, base int64, suffix string) {
	base, suffix, ofSegment := layout.ParseSegmentFile(e.Name)
	switch {
	case e.Dir:
	case e.Name == layout.RemoteName, e.Name == layout.RemoteGuardName:
		kind = Remote
	case strings.HasSuffix(suffix, layout.DeletedSuffix), strings.HasSuffix(suffix, layout.CleanedSuffix), strings.HasSuffix(e.Name, layout.TemporarySuffix):
		kind = Leftover
	case slices.Contains(layout.SegmentSuffixes, suffix), suffix == layout.LengthSuffix:
		kind = SegmentFile
	case slices.Contains(layout.SegmentSuffixes, strings.TrimSuffix(suffix, layout.SwapSuffix)):
		kind = SwapFile
	case suffix == layout.SnapshotSuffix:
		kind = Snapshot
	case ofSegment && layout.IsSetAside(e.Name):
		if kind = Damaged; strings.HasPrefix(suffix, layout.SwapSuffix) {
			kind = StraySwap
		}
	case slices.Contains(journal.Names[:], e.Name):
		kind = Journal
	case e.Name == checkpoint.MetadataName, e.Name == checkpoint.EpochsName, e.Name == layout.LogStartName, e.Name == layout.HandoverName:
		kind = Metadata
	case e.Name == checkpoint.MirrorName, e.Name == checkpoint.LostName, e.Name == GapsName:
		kind = Metadata
	case e.Name == layout.MovedName:
		kind = MovedMark
	case e.Name == DamageName:
		kind = Metadata
	}
	return kind, base, suffix
}
