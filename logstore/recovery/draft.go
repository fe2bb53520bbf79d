package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
)

// draft is the Result while the steps of a recovery fill it in. Its RecoveryPoint starts as the
// recorded one, and is lowered when more has to be scanned.
type draft struct {
	*Result
	dir *directory

	clean      bool // the end was taken from a clean stop
	epochsLost bool // the replay has to take the leader epochs from the batches
	// unsynced says that batches above the recovery point were read, or segments were removed.
	// These segments and the directory need a sync.
	unsynced bool
	repaired bool // something was cut or repaired, so all segments need a sync
}

// listSegments makes the list from the plan, without reading the logs. It creates the active
// segment if there is none.
func (l *draft) listSegments() error {
	all, linkedBelow := l.dir.plan.Segments, l.dir.plan.LinkedBelow
	if len(all) == 0 || all[len(all)-1].Base < linkedBelow { // a linked segment is never the active one
		start := linkedBelow
		if len(all) == 0 {
			start = l.dir.plan.LocalStart()
		}
		f, err := l.dir.fs.OpenFile(l.dir.file(start, layout.LogSuffix), vfs.Create)
		if err != nil {
			return err
		}
		if err := f.Close(); err != nil {
			return err
		}
		all = append(all, PlannedSegment{Base: start})
		l.DirUnsynced = true
	}
	for i, planned := range all {
		base := planned.Base
		g := &Segment{BaseOffset: base, EndOffset: base, dir: l.dir.path, MaxTimestampMs: UnknownTimestamp, MaxTimestampAt: -1}
		st, err := l.dir.fs.Stat(g.path(layout.LogSuffix))
		if err != nil {
			return err
		}
		g.CreatedMs, g.SizeBytes = st.ModifiedMs, planned.Limit(st.SizeBytes)
		g.HasTxnIndex = l.dir.plan.Has(base, layout.TxnIndexSuffix)
		g.hasTxnCopy = l.dir.plan.Has(base, layout.TxnCopySuffix)
		if i+1 < len(all) {
			g.EndOffset, g.Sealed = all[i+1].Base, true
		}
		g.Linked = planned.Limited || g.Sealed && g.EndOffset <= linkedBelow
		// The sums of a sealed segment may say that it had a transaction index.
		if !g.HasTxnIndex && !g.hasTxnCopy && !(g.Sealed && l.dir.plan.Has(base, layout.SumsSuffix)) {
			g.Aborted = new([]index.AbortedTxn)
		}
		l.Segments = append(l.Segments, g)
	}
	return nil
}

func (l *draft) closeSegments() (err error) {
	for _, g := range l.Segments {
		err = errors.Join(err, g.close())
	}
	return err
}

// startOver forgets what was found by the last plan, and makes a new one.
func (l *draft) startOver() error {
	if err := l.closeSegments(); err != nil {
		return err
	}
	l.Segments, l.Seals, l.Damaged, l.dir.opened = nil, nil, nil, nil
	l.EndOffset, l.Epochs = 0, checkpoint.Epochs{}
	l.clean, l.epochsLost, l.repaired = false, false, true
	return l.dir.inspectAgain()
}

// completeFromPlan adds what the last plan says, once the end of the log is known.
func (l *draft) completeFromPlan() {
	plan := l.dir.plan
	l.LogStart = plan.Start(l.Segments[0].BaseOffset, l.EndOffset)
	if l.LogStart < plan.LogStart {
		l.dir.logger.Warn("log start offset was beyond the log end and was reset",
			"dir", l.Dir, "start", plan.LogStart, "end", l.EndOffset)
		plan.LogStart = l.LogStart // nothing of the log was deleted
	}
	l.StartRaised = plan.StartKnown && l.LogStart > max(plan.LogStart, plan.ListedStart)
	l.RecordedStart, l.CleanedTo = plan.StartNoted, plan.CleanedTo
	if l.CleanedTo > l.EndOffset { // it is about another log of this name
		l.CleanedTo = -1
	}
	l.Mirror, l.HasDamageFile, l.Stopped = plan.Mirror, plan.HasDamageFile, plan.Stop != nil
}

// isDeleted reports whether all of segment i lies below the log start. A crash has then undone its
// deletion, and damage in it loses nothing.
func (l *draft) isDeleted(i int) bool {
	all := l.Segments
	return i+1 < len(all) && l.dir.plan.Deleted(all[i+1].BaseOffset)
}

// damagedBelow reports that the deleted segment i cannot be read, and returns the count for dropBelow.
func (l *draft) damagedBelow(i int, reason error) int {
	l.dir.logger.Warn("damaged below the log start: removed up to there",
		"file", l.Segments[i].path(layout.LogSuffix), "logStart", l.dir.plan.LogStart, "reason", reason)
	return i + 1
}

// dropBelow removes the first segments, all of them below the log start.
func (l *draft) dropBelow(count int) error {
	for _, g := range l.Segments[:count] {
		if err := errors.Join(g.close(), RemoveSegment(l.dir.fs, l.dir.path, g.BaseOffset, "")); err != nil {
			return err
		}
		l.Seals = slices.DeleteFunc(l.Seals, func(s Seal) bool { return s.Segment == g })
		l.unsynced = true // so that the directory is synced
	}
	l.Segments = l.Segments[count:]
	return nil
}

// rebuildIndex makes the indexes of a segment from its batch headers. The log writes them later.
func (l *draft) rebuildIndex(g *Segment, reason any) error {
	l.dir.warnIndexRebuilt(g, reason)
	f, err := l.dir.open(g)
	if err != nil {
		return err
	}
	if g.Index, err = logfile.BuildIndex(f, g.SizeBytes, g.BaseOffset); err != nil {
		return fmt.Errorf("%s: %w", g.path(layout.LogSuffix), err)
	}
	if g.Sealed {
		l.Seals = append(l.Seals, Seal{Segment: g})
	}
	return nil
}

// positionBefore returns where to begin the search for the batch that holds an offset.
func (l *draft) positionBefore(g *Segment, offset int64) (int64, error) {
	m := g.Index
	if m == nil {
		m = g.fileIndex
	}
	if m == nil {
		offsets, times, err := l.dir.readIndexes(g)
		if err == nil {
			m = index.Decode(offsets, times)
			g.fileIndex = m
		} else {
			if err := l.rebuildIndex(g, err); err != nil {
				return 0, err
			}
			m = g.Index
		}
	}
	relative := int32(min(max(offset-g.BaseOffset, 0), math.MaxInt32))
	at := int64(index.FloorOffset(m.Offsets.View(), relative))
	if m == g.Index || at == 0 {
		return at, nil
	}
	if err := l.dir.checkIndexEntry(g, at, offset); err != nil { // the index file is well formed and wrong
		if err := l.rebuildIndex(g, err); err != nil {
			return 0, err
		}
		at = int64(index.FloorOffset(g.Index.Offsets.View(), relative))
	}
	return at, nil
}

// loadEpochs reads leader-epoch-checkpoint.
func (l *draft) loadEpochs() {
	err := l.Epochs.Load(l.dir.fs, l.dir.path)
	if err == nil {
		return
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = nil // most logs without the file never had one
	}
	l.loseEpochs(err)
}

// loseEpochs makes the replay take the leader epochs from the batches.
func (l *draft) loseEpochs(reason error) {
	if reason != nil {
		l.dir.logger.Warn("leader epochs rebuilt from the log", "dir", l.dir.path, "reason", reason)
	}
	l.Epochs = checkpoint.Epochs{Dirty: true}
	l.epochsLost = true
}

// needEpochs reports whether the leader epochs are lost, and the log has batches to take them from.
func (l *draft) needEpochs() bool {
	return l.epochsLost && l.EndOffset > l.Segments[0].BaseOffset
}
