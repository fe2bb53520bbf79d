package doctor

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/recovery"
	"kaas/logstore/remotelog"
)

// This file puts batches of a backup into a log. What the backup lacks stays damaged or missing, and
// the repair that follows deals with it as it does without a backup.

// checkBackup refuses the backup of another cluster, and of another topic with a damaged one's name.
func (r *run) checkBackup(s *survey, report *Report) error {
	var ids []string
	if s.cluster != nil {
		ids = append(ids, s.cluster.State.ClusterID)
	} else {
		for _, root := range r.roots {
			if m, found, err := checkpoint.ReadMeta(r.fs, root); found && err == nil { // else the check reports it
				ids = append(ids, m.ClusterID)
			}
		}
	}
	if len(ids) == 0 {
		return fmt.Errorf("cannot tell whether the backup is this cluster's without an intact %s; nothing was changed", checkpoint.MetaName)
	}
	for _, id := range ids {
		if id != r.backup.ClusterID() {
			return fmt.Errorf("the backup is of cluster %q, and this is cluster %q; nothing was changed", r.backup.ClusterID(), id)
		}
	}
	for _, p := range slices.Concat(s.partitions, s.missing) {
		if !report.damaged[p.path] && !slices.Contains(s.missing, p) || r.backup.Log(r.ctx, p.topicID, p.key.Partition) != nil {
			continue
		}
		if id, found := r.backup.TopicID(filepath.Base(p.path)); found {
			return fmt.Errorf("the backup has %s with the topic id %s, and %s has %s; nothing was changed. Use another backup, "+
				"or repair without --from first: a later run with it can still restore the other topics",
				filepath.Base(p.path), checkpoint.UUIDString(id), p.path, checkpoint.UUIDString(p.topicID))
		}
	}
	return nil
}

// planRestore notes the partitions that the backup may have something for, and creates the
// directories of those that are missing.
func (r *run) planRestore(s *survey, report *Report) error {
	for _, p := range s.missing {
		if p.dir == nil || r.backup.Log(r.ctx, p.topicID, p.key.Partition) == nil {
			continue
		}
		fsys := r.keepers[p.dir.root]
		if err := fsys.makeDir(p.path); err != nil {
			return err
		}
		// If the copy was promoted since the backup, mirror.state makes the broker repeat that.
		if mirror := r.backup.Log(r.ctx, p.topicID, p.key.Partition).Mirror; mirror != nil {
			name := filepath.Join(p.path, checkpoint.MirrorName)
			if err := vfs.WriteFileAtomic(fsys, name, p.path, mirror); err != nil {
				return err
			}
		}
		if gaps := r.backup.Log(r.ctx, p.topicID, p.key.Partition).Gaps; len(gaps.Ranges) > 0 {
			if err := gaps.Write(fsys, p.path); err != nil {
				return err
			}
		}
		if err := recovery.NoteGap(fsys, p.path, p.key.Topic); err != nil {
			return err
		}
		if err := checkpoint.WritePartitionMetadata(fsys, p.path, p.topicID); err != nil {
			return err
		}
		if archived := r.archived(p); archived != nil && archived.Tiered { // its segment objects stay in the bucket
			if err := remotelog.Guard(fsys, p.path); err != nil {
				return err
			}
		}
		s.partitions, p.dir.partitions = append(s.partitions, p), append(p.dir.partitions, p)
		report.lacking[p.path], p.missing = true, []hole{{to: math.MaxInt64}}
		report.Partitions++
	}
	for _, p := range s.partitions {
		p.restorable = report.lacking[p.path] && r.backup.Log(r.ctx, p.topicID, p.key.Partition) != nil
		if report.lacking[p.path] && !p.restorable {
			report.Warnings = append(report.Warnings, p.path+": the backup lacks this partition")
		}
	}
	return nil
}

// restore fills the lacks that the check has found. The check is out of date afterwards.
func (c *partitionCheck) restore(fsys vfs.FS, report *Report) (shortfalls []string, err error) {
	log := c.backup.Log(c.ctx, c.topicID, c.key.Partition)
	if n := len(log.Segments); len(c.segments) == 0 && n > 0 && c.plan.RemoteLost() == nil { // perhaps nothing else says where the log ended
		c.lacks = lacks{}
		start, end := max(c.plan.LogStart, c.plan.Remote.EndOffset), max(c.plan.Acknowledged, log.Segments[n-1].NextOffset)
		for _, r := range c.plan.Gaps.Outside(start, end) {
			c.lacks.add(&lack{kind: missingBytes, from: r.From, to: r.To})
		}
	}
	// A segment that gets the batches of a .damaged file has its turn after that.
	c.lacks.all = slices.DeleteFunc(c.lacks.all, func(l *lack) bool { return l.segment != nil && l.segment.source != "" })
	if err := c.match(log); err != nil {
		return nil, err
	}
	bySegment := map[*segmentCheck][]*lack{}
	for _, l := range c.lacks.all {
		if text := l.shortfall(); text != "" {
			shortfalls = append(shortfalls, c.path+": "+text)
		}
		if len(l.pieces) > 0 {
			bySegment[l.segment] = append(bySegment[l.segment], l)
		}
	}
	for _, g := range slices.Concat([]*segmentCheck{nil}, c.segments) {
		if err := c.restoreSegment(fsys, g, bySegment[g]); err != nil {
			return nil, err
		}
		for _, l := range bySegment[g] {
			for _, p := range l.pieces {
				report.addRestored(Loss{c.path, p.from, p.to - 1})
			}
		}
	}
	return shortfalls, nil
}

// restoreSegment writes the pieces in and after a segment; g is nil for those before the first.
// After its last intact batch, a piece of another segment of the backup becomes a segment again.
func (c *partitionCheck) restoreSegment(fsys vfs.FS, g *segmentCheck, all []*lack) error {
	var inside []*lack
	var added []func() error
	for _, l := range all {
		kept := *l
		if g == nil || l.position+l.sizeBytes >= g.sizeBytes {
			i := slices.IndexFunc(l.pieces, func(p piece) bool {
				return g == nil || len(added) > 0 || p.from > g.Base && p.source.BaseOffset >= l.from
			})
			if i >= 0 {
				kept.pieces, kept.to = l.pieces[:i], l.pieces[i].from
				for _, p := range l.pieces[i:] {
					added = append(added, func() error { return c.addSegment(fsys, p, l.transactional) })
				}
			}
		}
		if len(kept.pieces) > 0 || l.kind != missingBytes {
			inside = append(inside, &kept)
		}
	}
	if len(inside) > 0 {
		// The transaction index and the later snapshots describe the placeholder.
		fresh := *g
		fresh.rewrite = true
		fresh.rebuildAborted = slices.ContainsFunc(inside, func(l *lack) bool { return l.kind == givenUp && (l.transactional || l.hasMarkers) })
		if err := c.repairSegment(fsys, &fresh, func(f vfs.File) error { return c.splice(f, g, inside) }); err != nil {
			return err
		}
	}
	for _, add := range added {
		if err := add(); err != nil {
			return err
		}
	}
	return nil
}

// splice writes a segment with the pieces of its lacks in their places.
func (c *partitionCheck) splice(f vfs.File, g *segmentCheck, all []*lack) error {
	out := bufio.NewWriterSize(io.NewOffsetWriter(f, 0), limits.ScanBufferBytes) // Flush returns the first error of a write
	var copyErr error
	replacedTo := int64(0)
	replaced := func(position int64) bool {
		for ; len(all) > 0 && all[0].position <= position; all = all[1:] {
			copyErr, replacedTo = cmp.Or(copyErr, all[0].write(out)), all[0].position+all[0].sizeBytes
		}
		return position < replacedTo
	}
	err := c.walk(g, func(b logfile.Batch) {
		if !replaced(b.Position) {
			copyErr = cmp.Or(copyErr, c.copyBatch(out, b))
		}
	}, func(d logfile.Damage) {
		if !replaced(d.Position) && !(d.Zeros && d.ToOffset < 0) { // zeros at the end would stand before a missing piece
			copyErr = cmp.Or(copyErr, c.walker.Copy(out, d.Position, d.Position+d.SizeBytes))
		}
	})
	replaced(math.MaxInt64)
	return cmp.Or(err, copyErr, out.Flush())
}

// write writes the pieces. Zeros stand for the offsets between them, so that a check finds damage there.
func (l *lack) write(out io.Writer) (err error) {
	next := l.from
	skipTo := func(offset int64) {
		if next < offset && err == nil {
			_, err = out.Write(make([]byte, batch.HeaderBytes))
		}
	}
	for _, p := range l.pieces {
		skipTo(p.from)
		err, next = cmp.Or(err, p.write(out)), p.to
	}
	if l.kind != missingBytes {
		skipTo(l.to)
	}
	return err
}

func (p piece) write(out io.Writer) error {
	_, err := io.CopyBuffer(out, io.NewSectionReader(p.source.File, p.position, p.sizeBytes), make([]byte, min(p.sizeBytes+1, limits.ScanBufferBytes)))
	return err
}

// addSegment makes a segment of a piece. Unless its transaction index has survived, an empty copy marks
// that index as damaged until it is written, so that no start serves aborted records.
func (c *partitionCheck) addSegment(fsys vfs.FS, p piece, transactional bool) error {
	if p.sizeBytes == 0 {
		return nil
	}
	txnIndex, txnCopy := c.file(p.from, layout.TxnIndexSuffix), c.file(p.from, layout.TxnCopySuffix)
	rebuild := transactional && !c.plan.Has(p.from, layout.TxnIndexSuffix)
	err := replaceFile(fsys, c.file(p.from, layout.LogSuffix), func(f vfs.File) error { return p.write(io.NewOffsetWriter(f, 0)) }, func() error {
		err := vfs.RemoveIfExists(fsys, c.file(p.from, layout.IndexSuffix), c.file(p.from, layout.TimeIndexSuffix), c.file(p.from, layout.LengthSuffix))
		if err == nil && rebuild {
			err = vfs.WriteFileAtomic(fsys, txnCopy, c.path, nil)
		}
		return cmp.Or(err, fsys.SyncDir(c.path))
	})
	if err != nil || !rebuild {
		return err
	}
	aborted, err := recovery.AbortedBefore(fsys, c.path, p.from, p.sizeBytes, math.MaxInt64)
	if errors.Is(err, logfile.ErrTorn) {
		return nil // an earlier segment is still damaged; its repair builds the index
	}
	if err == nil && len(aborted) > 0 {
		err = vfs.WriteFileAtomic(fsys, txnIndex, c.path, index.EncodeAbortedAll(aborted))
	}
	if err != nil {
		return err
	}
	return fsys.Remove(txnCopy)
}

// addRestored adds a range, and takes it out of those that an earlier step has given up.
func (r *Report) addRestored(x Loss) {
	var lost []Loss
	for _, l := range r.Lost {
		if l.Partition != x.Partition || l.LastOffset < x.FirstOffset || l.FirstOffset > x.LastOffset {
			lost = append(lost, l)
			continue
		}
		if l.FirstOffset < x.FirstOffset {
			lost = append(lost, Loss{l.Partition, l.FirstOffset, x.FirstOffset - 1})
		}
		if l.LastOffset > x.LastOffset {
			lost = append(lost, Loss{l.Partition, x.LastOffset + 1, l.LastOffset})
		}
	}
	r.Lost = lost
	if n := len(r.Restored); n > 0 && r.Restored[n-1].Partition == x.Partition && r.Restored[n-1].LastOffset+1 == x.FirstOffset {
		r.Restored[n-1].LastOffset = x.LastOffset
	} else {
		r.Restored = append(r.Restored, x)
	}
}
