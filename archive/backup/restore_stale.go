package backup

import (
	"errors"
	"maps"
	"slices"
	"time"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/producer"
)

// abortOpen appends markers that abort the open transactions of a stale partition. The coordinator
// has ended them since, so they would stop read_committed consumers for good, or share the outcome of
// their producers' next transactions. The segments are on disk.
func (w partitionWriter) abortOpen(p *restoredPartition) error {
	segments := p.local()
	open, err := w.openAt(p, segments[0].Base)
	if err != nil {
		return err
	}
	end, epoch := p.End(), int32(0)
	see := func(v batch.View) {
		end, epoch = max(end, v.LastOffset()+1), max(epoch, v.PartitionLeaderEpoch())
		if v.IsControl() {
			delete(open, v.ProducerID())
		} else if v.IsTransactional() {
			open[v.ProducerID()] = v.ProducerEpoch()
		}
	}
	for _, g := range segments {
		if err := w.scanHeaders(layout.SegmentFile(p.dir, g.Base, layout.LogSuffix), g.SizeBytes, see); err != nil {
			return err
		}
	}
	eachHeader(p.Appended, see)
	partition := *p.Partition // the cut's own must not change
	for _, id := range slices.Sorted(maps.Keys(open)) {
		marker := batch.View(batch.EndTxnMarker(nil, id, open[id], false, 0, time.Now().UnixMilli()))
		marker.SetBaseOffset(end)
		marker.SetPartitionLeaderEpoch(epoch)
		partition.Appended, end = slices.Concat(partition.Appended, marker), end+1
	}
	p.Partition = &partition
	return nil
}

// openAt returns the epochs of the producers whose transactions are open at a snapshot, if there is one.
func (w partitionWriter) openAt(p *restoredPartition, offset int64) (map[int64]int16, error) {
	open := map[int64]int16{}
	content, err := vfs.ReadFile(w.fs, layout.SegmentFile(p.dir, offset, layout.SnapshotSuffix), limits.BackupFileBytes)
	if err != nil {
		return open, ignoreAbsent(err)
	}
	if states, err := producer.Decode(content); err == nil { // a start ignores a damaged one too
		for _, state := range states.Producers() {
			if state.TxnFirstOffset >= 0 {
				open[state.ID] = state.Epoch
			}
		}
	}
	return open, nil
}

// scanHeaders ends early at damage, which only --skip-damaged lets into a segment.
func (w partitionWriter) scanHeaders(path string, sizeBytes int64, see func(batch.View)) error {
	f, err := w.fs.OpenFile(path, vfs.ReadOnly)
	if err != nil {
		return ignoreAbsent(err)
	}
	defer func() { _ = f.Close() }() // only read from
	scanner := logfile.Scanner{File: f, Size: sizeBytes, HeadersOnly: true}
	defer scanner.Close()
	for {
		v, _, err := scanner.Next()
		if w.skipDamaged && errors.Is(err, logfile.ErrTorn) {
			return nil
		} else if v == nil || err != nil {
			return err
		}
		see(v)
	}
}

func eachHeader(batches []byte, see func(batch.View)) {
	for len(batches) >= batch.HeaderBytes {
		see(batches)
		batches = batches[min(max(int(batchSize(batches)), batch.HeaderBytes), len(batches)):]
	}
}
