package backup

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"kaas/archive/bucket"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/logstore/volume"
	"kaas/meta"
)

// This file tells the ledger of a directory what the volume has lost. The notes of an archiver do not
// serve for that, because it removes those that its own bucket does not need. So a log's kaas-lost is
// compared with its copy in the entry, which lists only what the entry lacks too.

// judgeAll decides for each partition whether its entry follows the log. A directory keeps no earlier
// backup, so it refuses a volume that is older or another one as a whole.
func (t *taker) judgeAll(ctx context.Context) error {
	var known, gone int
	for _, name := range slices.Sorted(maps.Keys(t.tracked)) {
		p := t.tracked[name]
		if p.log != nil {
			if err := t.judgeLog(ctx, p); err != nil {
				return err
			}
			if p.entry != nil {
				known++
			}
			continue
		}
		purged, err := t.purged(p)
		if err != nil {
			return err
		}
		if purged {
			delete(t.tracked, name)
			continue
		}
		p.failure = t.errGone(p)
		gone++
	}
	if known > 0 || gone == 0 {
		return nil
	}
	if noted, err := t.notes.Volume.Exists(t.notes.Dir); noted || err != nil {
		return err
	}
	return fmt.Errorf("the log directories have none of the partitions of the backup in %s: they are "+
		"empty, or another volume. The backup is unchanged; mount the volume, or use a new directory", t.Dir)
}

func (t *taker) judgeLog(ctx context.Context, p *tracked) (err error) {
	l, e := p.log, p.entry
	if p.failure, err = t.judge(ctx, p); err != nil || e == nil || p.awaitsGap() {
		return err
	}
	switch topic, _, _ := layout.ParsePartitionDir(l.name); topic {
	case meta.ConsumerOffsetsTopic, meta.TransactionStateTopic, meta.ShareGroupStateTopic:
		return nil // it begins at 0 again when its log directory is lost, and must not hold up the others
	}
	if !e.TopicID.IsZero() && l.end() < e.End() || stateAfter(p.failure) == bucket.Diverged {
		return fmt.Errorf("%s ends at offset %d, and lacks records that the backup in %s has up to %d: the "+
			"log directories are an older copy, or have lost records. The backup is unchanged; use a new directory",
			l.name, l.end(), t.Dir, e.End())
	}
	return nil
}

// readLosses returns the ranges that the logs have lost and their entries may have.
func (t *taker) readLosses() (map[volume.AbsentLog][]volume.AbsentRange, error) {
	var mu sync.Mutex
	losses := map[volume.AbsentLog][]volume.AbsentRange{}
	err := each(t.sortedLogs(), backupCopiers, func(l *partitionLog) error {
		p := t.tracked[l.name]
		if p.entry == nil {
			return nil
		}
		if err := l.readGaps(); err != nil {
			return err
		}
		lost, err := checkpoint.ReadLost(l.fs(), l.path, p.entry.End())
		lacking := lostIn(p.entry).Ranges
		mu.Lock()
		defer mu.Unlock()
		for _, r := range lost.Wanted(0) {
			if len(without([]checkpoint.LostRange{r}, lacking...)) > 0 {
				losses[p.noted()] = append(losses[p.noted()], volume.AbsentRange(r))
			}
		}
		return whileReading(err)
	})
	return losses, err
}

func isLostFile(f bucket.File) bool { return f.Path == checkpoint.LostName }

// lostIn reads the kaas-lost of an entry, which may be nil. A damaged one counts as a loss of all
// below the log start, as on the volume.
func lostIn(e *bucket.Partition) checkpoint.Lost {
	if e == nil {
		return checkpoint.Lost{}
	}
	at := slices.IndexFunc(e.Files, isLostFile)
	if at < 0 {
		return checkpoint.Lost{}
	}
	lost, err := checkpoint.DecodeLost(e.Files[at].Content)
	if err != nil {
		return checkpoint.Lost{Ranges: []checkpoint.LostRange{{To: e.LogStart}}}
	}
	return lost
}

// without returns the offsets of ranges that are in none of the others.
func without(ranges []checkpoint.LostRange, others ...checkpoint.LostRange) []checkpoint.LostRange {
	for _, other := range others {
		before := ranges
		ranges = nil
		for _, r := range before {
			if r.From < other.From {
				ranges = append(ranges, checkpoint.LostRange{From: r.From, To: min(r.To, other.From)})
			}
			if r.To > other.To {
				ranges = append(ranges, checkpoint.LostRange{From: max(r.From, other.To), To: r.To})
			}
		}
	}
	return ranges
}

// recordLacking makes the kaas-lost of an entry that has just been advanced from old list what the
// entry lacks. That includes first segments which only the next start would miss: a restore records
// its log start, after which a standby would take the loss for a deletion.
func (t *taker) recordLacking(p *tracked, old *bucket.Partition, states map[string]volume.State) {
	l, e := p.log, *p.entry
	lost, first := lostIn(&e), e.Segments[0].Base
	var kept []checkpoint.LostRange
	for _, r := range t.lostOf(&tracked{log: l, entry: old}) {
		for _, s := range old.Segments {
			if r.Overlaps(s.Base, s.End) && e.Segment(s.Base) != nil {
				kept = append(kept, checkpoint.LostRange{From: max(s.Base, r.From), To: min(s.End, r.To)})
			}
		}
	}
	lost.Ranges = without(lost.Ranges, without(kept, lostIn(old).Ranges...)...)
	plan := l.planWithPresentStart(states)
	if from := plan.UndeletedFrom(l.head.first, false); from < first {
		lost.Add(checkpoint.LostRange{From: from, To: first})
	}
	if from := plan.MissingFrom(l.head.first); from < first {
		t.logger.Warn("the first segments are missing and are not in the backup; run kaas doctor",
			"dir", l.path, "firstOffset", from, "lastOffset", first-1)
	}
	e.Files = slices.DeleteFunc(slices.Clone(e.Files), isLostFile)
	if len(lost.Ranges) > 0 {
		e.Files = append(e.Files, bucket.File{Path: checkpoint.LostName, Mode: 0o644, Content: lost.Encode()})
	}
	p.entry = &e
}

// enableNotes makes the brokers record their deletions of topics from now on.
func (t *taker) enableNotes() {
	err := t.notes.Enable()
	if err == nil {
		err = t.notes.ForgetPurged(time.Now().Add(-archiveNoteTime))
	}
	if err != nil {
		t.logger.Warn("deleted topics stay in the backup unless the brokers can record them; "+
			"run the backup once as their user, with the volume writable", "error", err)
	}
}

// checkJournalFiles refuses logs that may lack acknowledged records, as a start does.
func (d *scannedDir) checkJournalFiles(c *journal.Contents) error {
	loss, err := volume.FindJournalLoss(d.blank.fs(), d.path, c)
	if err != nil {
		return whileReading(err)
	}
	if loss != nil {
		return transient{loss.Err()} // a running broker may be replacing its journal
	}
	return nil
}

// planWithPresentStart returns the plan by which to judge the offsets before the first segment.
// A broker records the log start before it deletes, so the checkpoints are read again, once for each of states.
func (l *partitionLog) planWithPresentStart(states map[string]volume.State) *recovery.Plan {
	plan, first, dir := *l.plan, l.head.first, filepath.Dir(l.path)
	if _, _, inPlace := layout.ParsePartitionDir(filepath.Base(l.path)); !inPlace || plan.LogStart >= first {
		return &plan
	}
	state, ok := states[dir]
	if !ok {
		state = volume.ReadCheckpoints(l.fs(), slog.New(slog.DiscardHandler), dir) // the scanner has logged any damage
		states[dir] = state
	}
	now := state.Known(plan.Key, plan.UsedByKafka).For(l.topicID)
	plan.StartKnown, plan.ListedStart = now.StartKnown, max(plan.ListedStart, now.ListedStart, now.LogStart)
	return &plan
}
