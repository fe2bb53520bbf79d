package doctor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"kaas/archive/backup"
	"kaas/codec/batch"
	"kaas/internal/objstore"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/recovery"
	"kaas/logstore/volume"
)

// Repair repairs what it can, and checks again. No broker may be running. It may be interrupted at
// any point and run again. The report is valid with an error too, unless it is nil.
func Repair(ctx context.Context, o Options) (report *Report, err error) {
	r, err := newRun(ctx, o)
	if err != nil {
		return nil, err
	}
	if o.From != "" {
		if r.backup, err = openBackup(ctx, o); err != nil {
			return nil, fmt.Errorf("cannot use the backup; nothing was changed: %w", err)
		}
		defer func() { err = errors.Join(err, r.backup.Close()) }()
	}
	release, err := r.lock()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, release()) }()
	defer r.progress.show(o.Progress)()
	report, s, err := r.look(nil)
	if err == nil && r.backup != nil {
		err = r.checkBackup(s, report)
	}
	if err != nil {
		return nil, err
	}
	if report.Count(Fault) == 0 && (r.backup == nil || len(report.lacking) == 0) {
		return report, nil
	}
	return report, r.repair(s, report)
}

func openBackup(ctx context.Context, o Options) (*backup.Reader, error) {
	if objstore.IsURL(o.From) {
		return backup.OpenBucket(ctx, o.Bucket)
	}
	return backup.Open(o.From)
}

// repair turns the report of a check into that of its repair.
func (r *run) repair(s *survey, report *Report) (err error) {
	r.keepers = map[string]*keepingFS{}
	stamp := time.Now().UTC().Format("20060102T150405.000000Z")
	for _, root := range r.roots {
		r.keepers[root] = &keepingFS{FS: r.writable, root: root, copies: filepath.Join(root, layout.RepairName, stamp), own: map[string]bool{}}
	}
	suspect := suspects(report)
	if r.backup != nil {
		if err := r.planRestore(s, report); err != nil {
			return err
		}
		maps.Copy(suspect, report.lacking)
	}
	for _, d := range s.dirs {
		err = errors.Join(err, r.repairDir(d, s, report))
	}
	for _, root := range r.roots {
		if k := r.keepers[root]; k.used {
			report.Copies = append(report.Copies, k.copies)
		}
	}
	after, _, checkErr := r.look(suspect)
	if checkErr != nil {
		return errors.Join(err, checkErr)
	}
	remaining := map[findingKey]bool{}
	for _, f := range after.Findings {
		remaining[f.key()] = true
	}
	for _, f := range report.Findings {
		if f.partition != "" && !suspect[f.partition] {
			after.Findings = append(after.Findings, f)
		} else if f.Severity == Fault && !remaining[f.key()] && f.Kind != kindJournal {
			report.Repaired = append(report.Repaired, f)
		} else if f.Severity == Fault && !remaining[f.key()] {
			report.Warnings = append(report.Warnings, f.place()+": "+f.Message+
				"; the journal was given up, so the newest acknowledged records may be lost")
		}
	}
	report.Findings = after.Findings
	report.Remote = append(slices.DeleteFunc(report.Remote, func(x Remote) bool { return suspect[x.Partition] }), after.Remote...)
	report.sort()
	return err
}

// lock keeps brokers out.
func (r *run) lock() (release func() error, err error) {
	s, err := r.survey()
	if err != nil {
		return nil, err
	}
	var unlocks []func() error
	release = func() (err error) {
		for _, unlock := range unlocks {
			err = errors.Join(err, unlock())
		}
		return err
	}
	if s.cluster != nil {
		unlock, err := s.cluster.Exclude()
		if err != nil {
			return nil, fmt.Errorf("stop all brokers before a repair; nothing was changed: %w", err)
		}
		unlocks = append(unlocks, unlock)
	}
	for _, d := range s.dirs {
		name := filepath.Join(d.path, layout.LockName)
		lock, err := r.writable.Lock(name)
		if errors.As(err, new(*vfs.LockedError)) {
			err = fmt.Errorf("%s is in use; stop the broker before a repair; nothing was changed: %w", d.path, err)
		}
		if err == nil {
			unlocks, err = append(unlocks, lock.Unlock), inheritOwner(name)
		}
		if err != nil {
			return nil, errors.Join(err, release())
		}
	}
	r.locked = true
	return release, nil
}

func (r *run) repairDir(d *logDir, s *survey, report *Report) error {
	faulty, unread := map[string]bool{}, map[string]bool{}
	var fixes []func() error
	for _, f := range report.Findings {
		faulty[f.partition] = faulty[f.partition] || f.Severity == Fault
		unread[f.partition] = unread[f.partition] || f.Severity == Unchecked
		if f.fix != nil && f.partition == "" && (filepath.Dir(f.File) == d.path || f.Kind == kindResource && filepath.Dir(filepath.Dir(filepath.Dir(f.File))) == d.path) {
			fixes = append(fixes, f.fix)
		}
	}
	// What cannot be read is not known to be damaged, so its partition is left alone.
	todo := slices.DeleteFunc(slices.Clone(s.partitions), func(p *partition) bool { return p.dir != d || !faulty[p.path] && !p.restorable || unread[p.path] })
	if len(todo)+len(fixes) == 0 && d.journalLoss == nil {
		return nil
	}
	// Without this file the next start trusts nothing above the recovery points.
	if err := r.remover(d, filepath.Join(d.path, layout.CleanShutdownName))(); err != nil {
		return err
	}
	for _, fix := range fixes {
		if err := fix(); err != nil {
			return err
		}
	}
	if len(todo) == 0 && d.journalLoss == nil {
		return nil
	}
	if err := r.noteGaps(d); err != nil {
		return err
	}
	if err := r.removeForeignJournal(d); err != nil {
		return err
	}
	if err := r.keepJournaledOfMissing(d, s, report); err != nil {
		return err
	}
	if err := r.applyJournal(d, d.path, d.partitions, report); err != nil {
		return err
	}
	if d.journalLoss != nil {
		if err := journal.Unmark(r.writable, d.path); err != nil {
			return err
		}
	}
	var errs []error
	for _, p := range todo {
		if err := r.repairPartition(p, report); err != nil {
			errs = append(errs, fmt.Errorf("%s is not repaired: %w", p.path, err))
		}
	}
	return errors.Join(errs...)
}

// noteGaps comes before a journal is given up that is lost or damaged. It may have had the newest
// records of any partition in its directory.
func (r *run) noteGaps(d *logDir) error {
	if d.journalLoss == nil {
		if d.state.Journal == nil {
			return nil
		}
		damaged, _, err := journal.FindUnreachable(r.fs, d.path)
		if damaged == "" || err != nil {
			return err
		}
	}
	for _, p := range d.partitions {
		if !p.inPlace {
			continue
		}
		if err := recovery.NoteGap(r.keepers[d.root], p.path, p.key.Topic); err != nil {
			return err
		}
	}
	return nil
}

// removeForeignJournal removes the halves that belong to another journal, so that none of their
// entries reaches a log.
func (r *run) removeForeignJournal(d *logDir) error {
	if d.journalLoss == nil || len(d.journalLoss.Replaced) == 0 {
		return nil
	}
	for _, name := range d.journalLoss.Replaced {
		if err := r.remover(d, name)(); err != nil {
			return err
		}
	}
	entries, err := r.fs.List(d.path)
	if err == nil {
		d.state.Journal, err = journal.ReadSealed(r.fs, nil, d.path, entries, nil)
	}
	return err
}

// keepJournaledOfMissing does what a start does for the partitions that have no directory and get
// none from a backup, because the journal is about to be removed.
func (r *run) keepJournaledOfMissing(d *logDir, s *survey, report *Report) error {
	for _, p := range s.missing {
		if p.dir != d || d.state.Journal == nil || slices.Contains(d.partitions, p) {
			continue
		}
		missing := volume.MissingPartition{
			FS: r.keepers[d.root], Logger: slog.New(&lossHandler{slog.DiscardHandler, p.path, report}),
			LogDir: d.path, Key: p.key, Listed: d.state.Listed[p.key],
		}
		if missing.Listed.TopicID != p.topicID { // only a cluster's assignment names it
			missing.Listed = volume.Listed{TopicID: p.topicID}
		}
		_, err := missing.KeepJournaled(d.state.Journal, func(reached volume.Listed) error {
			d.state.Listed[p.key] = reached
			return volume.WriteListed(missing.FS, d.path, d.state.Listed)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// applyJournal writes a commit journal into the logs and removes it, as a start does. Its entries
// name positions, which a repair changes.
func (r *run) applyJournal(d *logDir, dir string, partitions []*partition, report *Report) error {
	fsys := r.keepers[d.root]
	c, err := journal.Load(fsys, dir, math.MaxUint64)
	if c == nil || err != nil {
		return err
	}
	for _, p := range partitions {
		if !p.inPlace && dir != p.path || !c.Has(p.key.Topic, p.key.Partition) {
			continue
		}
		c.Logger = slog.New(&lossHandler{slog.DiscardHandler, p.path, report})
		if err = recovery.FinishSwaps(fsys, discard, p.path); err == nil {
			_, err = c.Apply(p.key.Topic, p.key.Partition, p.topicID, p.known().Point, func(base int64) string { return layout.SegmentFile(p.path, base, layout.LogSuffix) })
		}
		own := c.Of(p.key.Topic, p.key.Partition, p.topicID)
		missing := p.missing
		if err == nil && p.unchecked {
			missing, err = p.withoutSegment(fsys, own)
		}
		for _, h := range missing { // the journal may have the only copy
			if err == nil {
				err = recovery.SetJournaledAside(fsys, c.Logger, p.path, own, h.from, min(h.to, own.EndOffset()))
			}
		}
		if err != nil {
			return errors.Join(err, c.Close())
		}
		p.journaledEnd = max(p.journaledEnd, own.EndOffset())
	}
	d.state.Journal = nil
	return c.Remove()
}

// withoutSegment returns the offsets of the journal's entries whose segment has no file, although
// it was not deleted.
func (p *partition) withoutSegment(fsys vfs.FS, own journal.Partition) (holes []hole, err error) {
	known := p.known()
	runs, err := own.Runs(max(known.LogStart, known.ListedStart))
	if err != nil {
		return nil, err
	}
	for _, run := range runs {
		_, err := fsys.Stat(layout.SegmentFile(p.path, run.BaseOffset, layout.LogSuffix))
		if isMissing(err) {
			holes = append(holes, hole{from: batch.View(run.Bytes).BaseOffset(), to: run.EndOffset})
		} else if err != nil {
			return nil, err
		}
	}
	return holes, nil
}

func (r *run) repairPartition(p *partition, report *Report) error {
	fsys := r.keepers[p.dir.root]
	if err := recovery.FinishSwaps(fsys, discard, p.path); err != nil {
		return err
	}
	if err := r.applyJournal(p.dir, p.path, []*partition{p}, report); err != nil {
		return err
	}
	// The first round may put back the batches of .damaged files, and the second then restores what they lack.
	for round, earlier := 0, len(report.Warnings); ; round++ {
		c, err := r.checkAndFix(p)
		if err == nil && c.relist && round == 0 {
			if err = c.relistRemote(fsys, report); err == nil {
				earlier = len(report.Warnings)
				c, err = r.checkAndFix(p)
			}
		}
		var shortfalls []string
		if err == nil && p.restorable {
			before := slices.Clone(report.Restored)
			if shortfalls, err = c.restore(fsys, report); err == nil && !slices.Equal(before, report.Restored) {
				if round > 0 && len(shortfalls) == 0 {
					report.Warnings = report.Warnings[:earlier] // about transactions whose markers are back
				}
				c, err = r.checkAndFix(p)
			}
		}
		if err == nil {
			err = c.repair(fsys, report)
		}
		if err == nil && p.restorable {
			err = errors.Join(c.forgetRestored(report), c.forgetLostInPartition(fsys, report))
		}
		if err != nil || round > 0 || !p.restorable || !slices.ContainsFunc(c.segments, func(g *segmentCheck) bool { return g.source != "" }) {
			report.Warnings = append(report.Warnings, shortfalls...)
			return err
		}
	}
}

// checkAndFix checks a partition and repairs its small files.
func (r *run) checkAndFix(p *partition) (*partitionCheck, error) {
	c := r.checkPartition(p, new(logfile.Walker))
	if err := r.ctx.Err(); err != nil {
		return nil, err
	}
	for _, f := range c.findings {
		if f.Severity == Unchecked || f.Kind == kindPartition {
			return nil, errors.New(f.Message)
		}
	}
	for _, f := range c.findings {
		if f.fix != nil {
			if err := f.fix(); err != nil {
				return nil, err
			}
		}
	}
	return c, nil
}

func (c *partitionCheck) repair(fsys vfs.FS, report *Report) error {
	logger := slog.New(&lossHandler{slog.DiscardHandler, c.path, report})
	for _, g := range c.segments {
		for _, h := range g.holes {
			if err := recovery.StopCopy(fsys, logger, c.path, h.from, h.to); err != nil {
				return err
			}
			if err := checkpoint.NoteLost(fsys, c.path, h.from, h.to); err != nil {
				return err
			}
			if err := c.noteLost(h.from, h.to); err != nil {
				return err
			}
		}
		if err := c.repairSegment(fsys, g, func(f vfs.File) error { return c.writeSegment(f, g) }); err != nil {
			return err
		}
		if err := c.forgetPutBack(fsys, g); err != nil {
			return err
		}
		for _, h := range g.holes {
			report.Lost = append(report.Lost, Loss{c.path, h.from, h.to - 1})
		}
	}
	report.Warnings = append(report.Warnings, c.txns.warnings...)
	return c.recover(fsys, report)
}

// replaceKeepingMode is for files that may hold credentials.
func replaceKeepingMode(fsys vfs.FS, name string, content []byte) error {
	old, err := os.Stat(name)
	if err != nil {
		return err
	}
	return replaceFile(fsys, name, func(f vfs.File) error {
		if err := os.Chmod(name+layout.TemporarySuffix, old.Mode().Perm()); err != nil {
			return err
		}
		_, err := f.WriteAt(content, 0)
		return err
	}, func() error { return nil })
}

// replaceFile replaces a file atomically with what write produces. prepare runs when the new content is durable.
func replaceFile(fsys vfs.FS, name string, write func(vfs.File) error, prepare func() error) error {
	temporary := name + layout.TemporarySuffix
	f, err := fsys.OpenFile(temporary, vfs.Create|vfs.Truncate)
	if err != nil {
		return err
	}
	options := vfs.ReplaceOptions{SyncDir: filepath.Dir(name)}
	return vfs.Replace(fsys, temporary, name, options, func() error {
		err := write(f)
		if err == nil {
			err = f.Datasync()
		}
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
		return prepare()
	})
}
