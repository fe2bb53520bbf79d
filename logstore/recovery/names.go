package recovery

import (
	"slices"
	"strings"

	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
)

// Kind is what the name of an entry says about it.
type Kind int

const (
	KindForeign     Kind = iota // no part of the log, and left alone; so is <base>.<epoch>.log
	KindLeftover                // *.deleted, *.cleaned and *.tmp
	KindSegmentFile             // a log, or a file that describes it
	KindSwapFile                // such a file of a compaction that has not finished
	KindSnapshot
	KindDamaged   // bytes that were taken out of the log
	KindStraySwap // a swap file that was set aside
	KindJournal   // what an earlier start has kept of the commit journal
	KindMetadata  // a small file about the whole log
	KindMovedMark
	KindRemote // kaas-remote or its guard
)

// KindOf classifies an entry. base and suffix are those of layout.ParseSegmentFile.
func KindOf(e vfs.Entry) (kind Kind, base int64, suffix string) {
	base, suffix, ofSegment := layout.ParseSegmentFile(e.Name)
	switch {
	case e.Dir:
	case e.Name == layout.RemoteName, e.Name == layout.RemoteGuardName:
		kind = KindRemote
	case strings.HasSuffix(suffix, layout.DeletedSuffix), strings.HasSuffix(suffix, layout.CleanedSuffix), strings.HasSuffix(e.Name, layout.TemporarySuffix):
		kind = KindLeftover
	case slices.Contains(layout.SegmentSuffixes, suffix), suffix == layout.LengthSuffix:
		kind = KindSegmentFile
	case slices.Contains(layout.SegmentSuffixes, strings.TrimSuffix(suffix, layout.SwapSuffix)):
		kind = KindSwapFile
	case suffix == layout.SnapshotSuffix:
		kind = KindSnapshot
	case ofSegment && layout.IsSetAside(e.Name):
		if kind = KindDamaged; strings.HasPrefix(suffix, layout.SwapSuffix) {
			kind = KindStraySwap
		}
	case slices.Contains(journal.Names[:], e.Name):
		kind = KindJournal
	case e.Name == checkpoint.MetadataName, e.Name == checkpoint.EpochsName, e.Name == layout.LogStartName, e.Name == layout.HandoverName:
		kind = KindMetadata
	case e.Name == checkpoint.MirrorName, e.Name == checkpoint.LostName, e.Name == GapsName:
		kind = KindMetadata
	case e.Name == layout.MovedName:
		kind = KindMovedMark
	case e.Name == DamageName:
		kind = KindMetadata
	}
	return kind, base, suffix
}

// DamageName is the file that lists a partition's damaged batches. The scrub owns it.
const DamageName = "kaas-damage"
