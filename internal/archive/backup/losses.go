package backup

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"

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
		start := l.missingFrom(states)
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

// missingFrom returns the first offset that is missing before the first segment, or else its base.
// A broker records the log start before it deletes, so the checkpoints are read again, once for each of states.
func (l *partitionLog) missingFrom(states map[string]volume.State) int64 {
	plan, first, dir := *l.plan, l.segments[0].Base, filepath.Dir(l.path)
	if _, _, inPlace := layout.ParsePartitionDir(filepath.Base(l.path)); !inPlace || plan.LogStart >= first {
		return plan.MissingFrom(first)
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
	return plan.MissingFrom(first)
}
