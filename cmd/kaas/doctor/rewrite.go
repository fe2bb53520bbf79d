package doctor

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/recovery"
)

// repairSegment removes the derived files that are wrong, and replaces the log by what write produces if it has to be rewritten.
func (c *partitionCheck) repairSegment(fsys vfs.FS, g *segmentCheck, write func(vfs.File) error) error {
	// Recovery builds missing indexes, and the transaction indexes after the newest snapshot.
	invalidate := func() error {
		var names []string
		if g.rewrite || g.reindex || g.rebuildAborted {
			names = []string{c.file(g.Base, layout.IndexSuffix), c.file(g.Base, layout.TimeIndexSuffix)}
		}
		for _, offset := range c.snapshots {
			if g.rebuildAborted && offset > g.Base {
				names = append(names, c.file(offset, layout.SnapshotSuffix))
			}
		}
		if len(names) == 0 {
			return nil
		}
		return errors.Join(vfs.RemoveIfExists(fsys, names...), fsys.SyncDir(c.path))
	}
	if !g.rewrite {
		return invalidate()
	}
	if err := c.dropLength(fsys, g); err != nil {
		return err
	}
	if err := replaceFile(fsys, g.File, write, invalidate); err != nil || g.source == "" {
		return err
	}
	return fsys.Remove(g.source)
}

// dropLength makes a linked segment an ordinary one: first a copy without the deposed leader's bytes, then no length file.
func (c *partitionCheck) dropLength(fsys vfs.FS, g *segmentCheck) error {
	if !c.plan.Has(g.Base, layout.LengthSuffix) {
		return nil
	}
	if g.source == "" {
		f, err := fsys.OpenFile(g.File, 0)
		if err != nil {
			return err
		}
		if err := errors.Join(f.Truncate(g.sizeBytes), f.Datasync(), f.Close()); err != nil {
			return err
		}
	}
	c.plan.Forget(g.Base, layout.LengthSuffix)
	return errors.Join(recovery.RemoveLength(fsys, c.path, g.Base), fsys.SyncDir(c.path))
}

// writeSegment writes the intact batches, and a placeholder for each hole.
func (c *partitionCheck) writeSegment(f vfs.File, g *segmentCheck) error {
	out := bufio.NewWriterSize(io.NewOffsetWriter(f, 0), limits.ScanBufferBytes) // Flush returns the first error of a write
	holes, epoch := g.holes, int32(-1)
	var copyErr error
	err := c.walk(g, func(b logfile.Batch) {
		if epoch < 0 {
			epoch = b.Header.PartitionLeaderEpoch()
		}
		for ; len(holes) > 0 && holes[0].from < b.Header.BaseOffset(); holes = holes[1:] {
			_, _ = out.Write(holes[0].placeholder(epoch))
		}
		epoch = b.Header.PartitionLeaderEpoch()
		copyErr = cmp.Or(copyErr, c.copyBatch(out, b))
	}, func(logfile.Damage) {})
	for _, h := range holes {
		_, _ = out.Write(h.placeholder(max(epoch, 0)))
	}
	return cmp.Or(err, copyErr, out.Flush())
}

// copyBatch writes the batch that is being visited, with its corrected header.
func (c *partitionCheck) copyBatch(out io.Writer, b logfile.Batch) error {
	if _, err := out.Write(b.Header); err != nil {
		return err
	}
	return c.walker.Copy(out, b.Position+batch.HeaderBytes, b.Position+int64(b.Header.SizeBytes()))
}

// placeholder covers all offsets of the hole with its markers and with batches without records.
func (h *hole) placeholder(leaderEpoch int32) (log []byte) {
	next := h.from
	for _, offset := range append(slices.Sorted(maps.Keys(h.markers)), h.to) {
		if offset > next {
			log = append(log, recovery.EmptyBatch(next, offset, leaderEpoch)...)
		}
		if marker := batch.View(h.markers[offset]); marker != nil {
			marker.SetBaseOffset(offset)
			marker.SetPartitionLeaderEpoch(leaderEpoch)
			log = append(log, marker...)
		}
		next = offset + 1
	}
	return log
}

// recover runs the log store's recovery, which fills the gaps between segments and rebuilds derived
// files, and writes what it leaves to the broker.
func (c *partitionCheck) recover(fsys vfs.FS, report *Report) error {
	known := c.known()
	known.Stop, known.Acknowledged = nil, c.plan.Acknowledged
	log, _, err := recovery.Run(recovery.Input{
		FS:                 fsys,
		Logger:             slog.New(&lossHandler{slog.DiscardHandler, c.path, report}),
		Dir:                c.path,
		Mode:               recovery.AtStart,
		Known:              known,
		NowMs:              time.Now().UnixMilli(),
		IndexIntervalBytes: int64(layout.DefaultConfig().IndexIntervalBytes),
		Lost:               func(_ [16]byte, from, to int64) error { return c.noteLost(from, to) },
	})
	if err == nil {
		err = checkpoint.NoteLost(fsys, c.path, log.UnrecordedLoss.From, log.UnrecordedLoss.To)
	}
	if err != nil {
		return err
	}
	files := func(name string, content []byte) {
		if err == nil {
			err = vfs.WriteFileAtomic(fsys, name, c.path, content)
		}
	}
	for _, g := range log.Segments {
		if g.Index == nil || g.SizeBytes == 0 {
			continue
		}
		offsets, times := index.EncodeOffsets(g.Index.Offsets.View()), index.EncodeTimes(g.Index.Times.View())
		err = cmp.Or(err, vfs.RemoveIfExists(fsys, c.file(g.BaseOffset, layout.SumsSuffix)))
		files(c.file(g.BaseOffset, layout.IndexSuffix), offsets)
		files(c.file(g.BaseOffset, layout.TimeIndexSuffix), times)
		if g.Sealed {
			aborted := index.ReadAborted(fsys, c.file(g.BaseOffset, layout.TxnIndexSuffix), "", g.BaseOffset)
			sums := index.Sums{Offsets: index.SumOf(offsets), Times: index.SumOf(times), Aborted: len(aborted.All)}
			files(c.file(g.BaseOffset, layout.SumsSuffix), sums.Encode())
		}
	}
	if log.Epochs.Dirty {
		files(filepath.Join(c.path, checkpoint.EpochsName), log.Epochs.Encode())
	}
	for _, seal := range log.Seals {
		if seal.Snapshot != nil {
			files(c.file(seal.SnapshotOffset, layout.SnapshotSuffix), seal.Snapshot)
		}
	}
	if err == nil && log.StartRaised {
		err = c.writeLogStart(fsys, log.LogStart) // so that missing first segments are reported once
	}
	return err
}

func (c *partitionCheck) writeLogStart(fsys vfs.FS, offset int64) error {
	var start checkpoint.Offsets
	start.Add(c.key.Topic, c.key.Partition, offset)
	return start.Write(fsys, c.path, layout.LogStartName)
}

// lossHandler puts what recovery logs about lost records and transactions into the report.
type lossHandler struct {
	slog.Handler
	partition string
	report    *Report
}

func (h *lossHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}

func (h *lossHandler) Handle(_ context.Context, r slog.Record) error {
	loss, text, important := Loss{h.partition, -1, -1}, r.Message, r.Level >= slog.LevelError
	for a := range r.Attrs {
		text += " " + a.String()
		switch a.Key {
		case "firstOffset":
			loss.FirstOffset = a.Value.Int64()
		case "lastOffset":
			loss.LastOffset = a.Value.Int64()
		case "producerId":
			important = true
		}
	}
	if loss.FirstOffset >= 0 {
		h.report.Lost = append(h.report.Lost, loss)
	} else if important {
		h.report.Warnings = append(h.report.Warnings, text)
	}
	return nil
}
