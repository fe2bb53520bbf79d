package recovery

import (
	"errors"
	"fmt"
	"slices"
	"sort"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/producer"
)

const (
	// With more than manyProducers, or a snapshot of manyProducersBytes, a recovery needs more
	// memory for them than for its read buffer.
	manyProducers      = 2048
	manyProducersBytes = 128 << 10
	// sealSnapshotsBytes bounds the complete snapshots that a recovery makes for older segments.
	sealSnapshotsBytes = 1 << 20
)

// replayer brings the producers, their open transactions and the transaction indexes to the end of
// the log. It begins with the newest valid snapshot, and applies the batch headers after it. Lost
// leader epochs come from the same headers.
type replayer struct {
	in  *Input
	dir *directory
	log *draft

	snapshots snapshotUse
	hasMemory bool // AwaitMemory has returned
	// summarized is the transaction index of the active segment up to its summary, if that is used.
	summarized *[]index.AbortedTxn
}

// snapshotUse is what a replay has learnt about the producer snapshots.
type snapshotUse struct {
	used    int64    // the offset of the one that it began with, or -1
	outside []string // the files of those that lie outside the log
}

func (r *replayer) replay() error {
	l := r.log
	if err := l.loadRemoteEpochs(); err != nil {
		return err
	}
	if l.clean && !r.dir.plan.Stop.ProducersKnown && !l.needEpochs() {
		l.Producers, r.snapshots.used = producer.New(), -1
		return nil
	}
	states, from := r.readSnapshot()
	r.useProducers(states)
	r.snapshots.used = from
	if err := r.continueRemote(); err != nil {
		return err
	}
	from = r.useSummary(max(from, l.Segments[0].BaseOffset))
	below := 0
	for i, g := range l.Segments {
		if g.EndOffset <= from && i < len(l.Segments)-1 && !l.needEpochs() {
			continue
		}
		if err := r.replaySegment(g, from); errors.Is(err, logfile.ErrTorn) && l.isDeleted(i) {
			below = l.damagedBelow(i, err)
			continue
		} else if err != nil {
			return fmt.Errorf("%s: %w", g.path(layout.LogSuffix), err)
		}
		if i+1 < len(l.Segments) && l.Segments[i+1].BaseOffset >= from {
			r.snapshotAt(g, l.Segments[i+1].BaseOffset)
		}
	}
	if err := l.dropBelow(below); err != nil {
		return err
	}
	if l.epochsLost {
		l.Epochs.TruncateStart(l.LogStart)
	}
	l.Producers.RankReplayed(r.in.NowMs, l.Active().CreatedMs)
	return r.locateTransactions()
}

// readSnapshot returns the newest valid snapshot within the log and its offset, or no producers and -1.
func (r *replayer) readSnapshot() (*producer.States, int64) {
	for _, at := range slices.Backward(r.dir.plan.Snapshots) {
		name := r.dir.file(at, layout.SnapshotSuffix)
		// One after the log must not come back when other records have taken its offsets. One
		// before the log lacks the records and markers in between.
		if at > r.log.EndOffset || at < r.log.Segments[0].BaseOffset {
			r.snapshots.outside = append(r.snapshots.outside, name)
			continue
		}
		states, err := r.loadSnapshot(at)
		if err == nil {
			return states, at
		}
		r.dir.logger.Warn("producer snapshot ignored", "file", name, "reason", err)
	}
	return producer.New(), -1
}

// loadSnapshot is decodeSnapshot, after waiting for memory if the file is large.
func (r *replayer) loadSnapshot(at int64) (*producer.States, error) {
	file, err := r.dir.fs.Stat(r.dir.file(at, layout.SnapshotSuffix))
	if err != nil {
		return nil, err
	}
	if file.SizeBytes > manyProducersBytes {
		r.awaitMemory()
	}
	return decodeSnapshot(r.dir.fs, r.dir.path, at)
}

func decodeSnapshot(fsys vfs.FS, dir string, at int64) (*producer.States, error) {
	b, err := vfs.ReadFile(fsys, layout.SegmentFile(dir, at, layout.SnapshotSuffix), limits.StoreFileBytes)
	if err != nil {
		return nil, err
	}
	s, err := producer.Decode(b)
	if err != nil {
		return nil, err
	}
	s.SnapshotOffset = at
	return s, nil
}

// useProducers makes states the ones that the replay continues.
func (r *replayer) useProducers(states *producer.States) {
	if r.in.MaxProducers > 0 {
		states.LimitIdle(r.in.MaxProducers)
	}
	r.log.Producers = states
}

func (r *replayer) awaitMemory() {
	if r.in.AwaitMemory != nil && !r.hasMemory {
		r.in.AwaitMemory()
		r.hasMemory = true
	}
}

func (r *replayer) replaySegment(g *Segment, from int64) error {
	f, err := r.dir.open(g)
	if err != nil {
		return err
	}
	aborted, before, err := r.dir.keptAborted(g, from)
	if err != nil {
		return err
	}
	if r.summarized != nil && g == r.log.Active() { // the file may not have been synced that far
		aborted = *r.summarized
	}
	at := g.SizeBytes // only the transaction index is looked at
	if r.log.needEpochs() {
		at = 0
	} else if from < g.EndOffset {
		if at, err = r.log.positionBefore(g, from); err != nil {
			return err
		}
	}
	sc := logfile.Scanner{File: f, At: at, Size: g.SizeBytes, HeadersOnly: true}
	defer sc.Close()
	for {
		v, at, err := sc.Next()
		if err != nil {
			return fmt.Errorf("at %d: %w", at, err)
		}
		if v == nil {
			break
		}
		if r.log.epochsLost {
			r.log.Epochs.Assign(v.PartitionLeaderEpoch(), v.BaseOffset())
		}
		if v.LastOffset() < from || !v.HasProducerID() {
			continue
		}
		if r.log.Producers.Len() > manyProducers {
			r.awaitMemory()
		}
		// The log does not have the time of the append. Counting from now expires no producer early.
		position := producer.Position{Offset: v.BaseOffset(), Base: g.BaseOffset, At: at}
		if aborted, err = applyBatch(r.log.Producers, f, v, position, r.in.NowMs, aborted); err != nil {
			return err
		}
	}
	aborted = r.log.keepRemoteBegins(aborted, before)
	g.Aborted = &aborted
	// In place the file is written again: its last sync may have failed.
	if !slices.Equal(aborted, before) || r.in.Mode == InPlace && len(aborted) > 0 || r.dir.diskLacksAborted(g) {
		if err := r.dir.rewriteAborted(g, before, aborted); err != nil {
			return err
		}
	}
	if err := r.dir.renewCopy(g, aborted); err != nil {
		return err
	}
	r.dir.unloadAborted(g)
	return nil
}

// applyBatch applies a producer's batch, of which v is only the header. It adds an abort marker's
// entry to the transaction index.
func applyBatch(states *producer.States, f vfs.File, v batch.View, at producer.Position, nowMs int64,
	aborted []index.AbortedTxn) ([]index.AbortedTxn, error) {
	var m producer.Marker
	if v.IsControl() {
		b := make(batch.View, v.SizeBytes())
		if _, err := f.ReadAt(b, at.At); err != nil {
			return nil, err
		}
		var err error
		if m, err = producer.ParseMarker(b); err != nil {
			return nil, fmt.Errorf("at %d: %w", at.At, err)
		}
		if a, ok := states.AbortedBy(v, m); ok && !hasAborted(aborted, a) {
			aborted = append(aborted, a)
		}
	}
	states.Apply(v, m, at, nowMs)
	if v.IsControl() {
		states.Committed(v.LastOffset() + 1) // or every transaction of the log would stay in memory
	}
	return aborted, nil
}

// hasAborted looks for a in a list that is in the order of the markers.
func hasAborted(aborted []index.AbortedTxn, a index.AbortedTxn) bool {
	n := len(aborted)
	return n > 0 && aborted[n-1].LastOffset >= a.LastOffset && slices.Contains(aborted, a)
}

// snapshotAt makes the snapshot at the end of a sealed segment if it is missing. The next recovery
// may have to begin there, because retention may delete what lies before.
func (r *replayer) snapshotAt(g *Segment, offset int64) {
	if _, there := slices.BinarySearch(r.dir.plan.Snapshots, offset); there {
		return
	}
	l := r.log
	l.Producers.SnapshotOffset = offset
	for i := range l.Seals {
		if l.Seals[i].Segment == g {
			l.Seals[i].Snapshot, l.Seals[i].SnapshotOffset = r.sealSnapshot(offset), offset
			return
		}
	}
	l.Seals = append(l.Seals, Seal{g, r.sealSnapshot(offset), offset})
}

// sealSnapshot encodes the snapshot at the end of a sealed segment. Any number of them can be
// missing, and all stay in memory until the recovery is over. The next one begins at the newest,
// so the others can do with the open transactions.
func (r *replayer) sealSnapshot(offset int64) []byte {
	if r.dir.stats.SnapshotBytes > sealSnapshotsBytes && offset != r.log.Active().BaseOffset {
		return r.log.Producers.EncodeOpen()
	}
	snapshot := r.log.Producers.Encode()
	r.dir.stats.SnapshotBytes += len(snapshot)
	return snapshot
}

// locateTransactions finds the positions at which the open transactions of a snapshot begin. The
// last stable offset needs them.
func (r *replayer) locateTransactions() error {
	all := r.log.Segments
	return r.log.Producers.Locate(func(offset int64) (producer.Position, error) {
		if first := all[0].BaseOffset; max(offset, r.log.LogStart) < first { // it began in a remote segment
			return producer.Position{Offset: max(offset, r.log.LogStart), Base: first}, nil
		}
		offset = max(offset, all[0].BaseOffset)
		g := all[max(sort.Search(len(all), func(i int) bool { return all[i].BaseOffset > offset })-1, 0)]
		none := producer.Position{Offset: offset, Base: g.BaseOffset, At: g.SizeBytes}
		f, err := r.dir.open(g)
		if err != nil {
			return none, err
		}
		at, err := r.log.positionBefore(g, offset)
		if err != nil {
			return none, err
		}
		sc := logfile.Scanner{File: f, At: at, Size: g.SizeBytes, HeadersOnly: true}
		defer sc.Close()
		for {
			v, at, err := sc.Next()
			if err != nil {
				return none, fmt.Errorf("%s at %d: %w", g.path(layout.LogSuffix), at, err)
			}
			if v == nil || v.LastOffset() >= offset {
				none.At = at
				return none, nil
			}
		}
	})
}
