package backup

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"

	"kaas/internal/base/partdir"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/logstore/volume"
	"kaas/meta"
)

// checkNotOlder refuses an older copy of the cluster, such as a restored one, because its backup
// would replace newer records.
func (t *taker) checkNotOlder() error {
	if t.store.manifest == nil {
		return nil
	}
	ends := map[logKey]int64{}
	for _, l := range t.logs {
		key := logKey{l.topicID, l.index}
		ends[key] = max(ends[key], l.end())
	}
	for _, p := range t.store.manifest.Partitions {
		end, ok := ends[logKey{p.TopicID, p.Index}]
		if n := len(p.Segments); ok && n > 0 && p.TopicID != (meta.UUID{}) && end < p.Segments[n-1].End {
			return fmt.Errorf("%s ends at offset %d, but the backup in %s has it up to %d: the log directories are an older copy, or have lost records. "+
				"The backup is unchanged; use a new directory", p.Name, end, t.Dir, p.Segments[n-1].End)
		}
	}
	return nil
}

// checkStarts refuses to drop records from the backup whose segments are missing although neither
// retention nor DeleteRecords has passed them. It only warns if the backup does not have them either.
func (t *taker) checkStarts() error {
	previous := map[logKey][]segment{}
	if t.store.manifest != nil {
		for _, p := range t.store.manifest.Partitions {
			previous[logKey{p.TopicID, p.Index}] = p.Segments
		}
	}
	states := map[string]volume.State{}
	for _, l := range t.sortedLogs() {
		if err := l.remote().checkHeld(l.path, nil, 0); err != nil {
			return err
		}
		first := l.segments[0].Base
		plan := l.planWithPresentStart(states)
		l.addLost(checkpoint.LostRange{From: plan.UndeletedFrom(first, false), To: first})
		start := plan.MissingFrom(first)
		if start >= first {
			continue
		}
		if slices.ContainsFunc(previous[logKey{l.topicID, l.index}], func(g segment) bool { return g.Base < first && g.End > start }) {
			return fmt.Errorf("%s lacks the segments with the offsets %d to %d, which the backup in %s has. "+
				"The backup is unchanged; run kaas doctor, or use a new directory", l.path, start, first-1, t.Dir)
		}
		t.logger.Warn("the first segments are missing and are not in the backup; run kaas doctor", "dir", l.path, "firstOffset", start, "lastOffset", first-1)
	}
	return nil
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

// addLost puts into the backup's kaas-lost what the next start would put into the volume's. A restore
// records its log start, after which a standby would take the loss for a deletion.
func (l *partitionLog) addLost(r checkpoint.LostRange) {
	if r.From >= r.To {
		return
	}
	var lost checkpoint.Lost
	at := slices.IndexFunc(l.files, func(f file) bool { return f.Path == checkpoint.LostName })
	if at >= 0 {
		var err error
		lost, err = checkpoint.DecodeLost(l.files[at].Content)
		if err != nil { // it stays, since a damaged file counts as a loss of all below the log start
			return
		}
		l.files = slices.Delete(l.files, at, at+1)
	}
	lost.Add(r)
	l.files = append(l.files, file{checkpoint.LostName, 0o644, lost.Encode()})
}

// planWithPresentStart returns the plan by which to judge the offsets before the first segment.
// A broker records the log start before it deletes, so the checkpoints are read again, once for each of states.
func (l *partitionLog) planWithPresentStart(states map[string]volume.State) *partdir.Plan {
	plan, first, dir := *l.plan, l.segments[0].Base, filepath.Dir(l.path)
	if _, _, inPlace := layout.ParsePartitionDir(filepath.Base(l.path)); !inPlace || plan.LogStart >= first {
		return &plan
	}
	state, ok := states[dir]
	if !ok {
		state = volume.ReadCheckpoints(l.fs(), slog.New(slog.DiscardHandler), dir) // the scanner has logged any damage
		states[dir] = state
	}
	t := recovery.Task{UsedByKafka: plan.UsedByKafka}
	state.Tell(plan.Key, &t)
	now := t.Known(plan.Key, l.topicID)
	plan.StartKnown, plan.ListedStart = now.StartKnown, max(plan.ListedStart, now.ListedStart, now.LogStart)
	return &plan
}
