package recovery

import (
	"bytes"
	"errors"
	"log/slog"
	"math"
	"slices"

	"kaas/codec/batch"
	"kaas/internal/vfs"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
)

// applyJournals writes into the segments what the commit journal has of them, and then what an
// earlier start has kept of it. rest is Served.Unwritten.
func (l *draft) applyJournals(rest *journal.UnwrittenError) (err error) {
	d := l.dir
	synced := l.RecoveryPoint
	if s := d.plan.summary(); s != nil {
		synced = max(synced, s.SyncedOffset)
	}
	apply := func(c *journal.Contents) (bytes int64, err error) {
		file := func(base int64) string { return d.file(base, layout.LogSuffix) }
		entries := c.Of(d.plan.Key.Topic, d.plan.Key.Partition, d.plan.TopicID)
		bytes, l.Replayed, err = entries.Replay(synced, file, d.plan.mayStayUnsynced())
		return bytes, err
	}
	if d.plan.Journal != nil {
		n, err := apply(d.plan.Journal)
		if err != nil && !errors.As(err, &rest) {
			return err
		}
		if n > 0 {
			d.logger.Debug("records recovered from the commit journal", "dir", d.path, "bytes", n)
		}
	}
	if rest != nil {
		if d.plan.Kept != nil { // the recovery would remove it
			return rest
		}
		l.Unwritten = rest
		return l.overlayUnwritten()
	}
	if d.plan.Kept == nil {
		return nil
	}
	if d.kept, err = journal.Load(d.fs, d.path, math.MaxUint64); d.kept == nil || err != nil {
		return err
	}
	d.kept.Logger = d.logger
	n, err := apply(d.kept)
	if err == nil {
		d.logger.Info("records recovered from the saved part of the commit journal", "dir", d.path, "bytes", n)
	}
	return err
}

// mayStayUnsynced returns the file whose sync can wait for the journal's write-back, or "". The
// offsets of a mirror, or of a log with gaps, do not show which entries follow a sync.
func (p *Plan) mayStayUnsynced() string {
	if !p.JournalStays || p.Kept != nil || p.Mirror != nil || len(p.Gaps.Ranges) > 0 || len(p.Segments) == 0 {
		return ""
	}
	return p.Segments[len(p.Segments)-1].File
}

// syncReplayed makes l.Replayed durable in its file. That must precede any repair of the file.
func (l *draft) syncReplayed() error {
	r := l.Replayed
	if r == nil {
		return nil
	}
	l.Replayed = nil
	if err := l.closeSegments(); err != nil { // the name may get another file
		return err
	}
	return r.Sync()
}

// overlayUnwritten lets the rest of the recovery see l.Unwritten in its file.
//
// Only the active segment can have bytes in memory. An empty segment after it is left of a roll that
// was never committed, and is removed.
func (l *draft) overlayUnwritten() error {
	for _, g := range slices.Backward(l.dir.plan.Segments) {
		name := l.dir.file(g.Base, layout.LogSuffix)
		if name == l.Unwritten.File {
			l.dir.plan.Stop = nil
			l.RecoveryPoint = min(l.RecoveryPoint, l.Unwritten.FirstOffset())
			l.dir.fs = l.Unwritten.Overlay(l.dir.fs)
			return l.dir.inspectAgain()
		}
		st, err := l.dir.fs.Stat(name)
		if err != nil {
			return err
		}
		if st.SizeBytes > 0 || g.Base > l.dir.plan.Acknowledged { // its name may reserve lost offsets
			break
		}
		if err := RemoveSegment(l.dir.fs, l.dir.path, g.Base, ""); err != nil {
			return err
		}
		l.DirUnsynced = true
	}
	return l.Unwritten
}

// checkUnwritten fails unless the log that was found ends with l.Unwritten.
func (l *draft) checkUnwritten() error {
	g, rest := l.Active(), l.Unwritten
	if rest != nil && (g.path(layout.LogSuffix) != rest.File || g.SizeBytes != rest.End()) {
		return rest
	}
	return nil
}

// SetJournaledAside copies what a commit journal holds of the offsets [from, to) into a .damaged
// file of a partition's directory.
func SetJournaledAside(fsys vfs.FS, logger *slog.Logger, dir string, source journal.Partition, from, to int64) error {
	d := directory{fs: fsys, logger: logger, path: dir, plan: new(Plan)}
	return d.setJournaledAside(source, from, to)
}

func (d *directory) setJournaledAside(source journal.Partition, from, to int64) error {
	records, err := source.Records(from, to)
	if err != nil || len(records) == 0 {
		return err
	}
	name, err := d.copyAside(bytes.NewReader(records), 0, int64(len(records)), batch.View(records).BaseOffset(), to)
	if err == nil {
		d.logger.Error("records of the commit journal have no segment to go into: set aside and not served",
			"bytes", len(records), "setAside", name)
	}
	return err
}
