package backup

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/contain"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/volume"
	"kaas/meta"
)

// archiveStampTime is the coarsest resolution of a directory's times. A later change gets another stamp.
const archiveStampTime = 2 * time.Second

// ledger has the entries of a backup, and decides what they keep when the logs change. A bucket and a
// directory both use it, so records leave either only by a recorded deletion.
type ledger struct {
	*follower
	logger  *slog.Logger
	records storedRecords
	notes   volume.Absences
	// target is the bucket's URL or the directory, and directory says which.
	target    string
	directory bool
	once      bool // for kaas backup, which commits only a cut that has everything

	keepsSettings bool // the volume lacks an intact record, which has been logged

	tracked map[string]*tracked // by name
	lost    map[volume.AbsentLog][]volume.AbsentRange
	tiered  map[meta.UUID]bool
	lastCut time.Time
}

// tracked pairs a partition on the volume with its entry in the cut. Either may be missing.
type tracked struct {
	log   *partitionLog
	entry *bucket.Partition // all of whose objects are uploaded; it may not be committed yet

	failure      error     // why this cut keeps the entry as it is
	failingSince time.Time // zero while it can be read
	readAt       time.Time // of the last cut that had it as it was on the volume

	// stamp is that of the directory when the log was pinned. A change in the same tick of the file
	// system's clock leaves it as it is, so the log is pinned once more after unsureSince.
	stamp       stamp
	unsureSince time.Time

	job *job
	// results are what job had finished before this cut began.
	results []result
	jobDone bool
	// uploadErr is the store's error for the last job, until another has got something through.
	uploadErr error
	// direct says that the next job may add to the entry, which saves the way through packs.
	direct bool
	passes int // of such jobs
	// due says that there may be work for a job, and deep that it has to compare all files with their objects.
	due, deep bool
	cleanedTo int64 // the volume's at the last cut; the entry's may lag
	// repair says that an audit has found objects missing, and no job has tried to replace them since.
	repair bool
	// restUntil is the round before which no job starts, and gatherAt the one that gathers the packs.
	restUntil, gatherAt  int64
	warned, warnedOfLoss bool
	// intact has the ids of the segment objects that findIntact has read back.
	intact sync.Map
}

func (p *tracked) key() logKey {
	if p.log != nil && (p.log.topicID != meta.UUID{} || p.entry == nil) {
		return p.log.key()
	}
	return logKey{p.entry.TopicID, p.entry.Index}
}

// match pairs the logs with the entries: by name, or else by topic id, as after a move into the trash.
func (t *ledger) match() {
	before := t.tracked
	t.tracked = make(map[string]*tracked, len(t.logs))
	var unnamed []*partitionLog
	for name, l := range t.logs {
		if p := before[name]; p != nil && p.key() == l.key() {
			t.attach(p, l)
			delete(before, name)
		} else {
			unnamed = append(unnamed, l)
		}
	}
	slices.SortFunc(unnamed, func(a, b *partitionLog) int { return cmp.Compare(a.name, b.name) })
	names := map[logKey]string{}
	for name, p := range before {
		names[p.key()] = name
	}
	for _, l := range unnamed {
		if name := names[l.key()]; before[name] != nil && l.topicID != (meta.UUID{}) {
			t.attach(before[name], l)
			delete(before, name)
		}
	}
	for _, l := range unnamed {
		if t.tracked[l.name] != nil {
			continue
		}
		// A directory that is being created, or is damaged, shows no topic id. It comes last, or it
		// would take the entry of a topic that has just left its name for the trash.
		if p := before[l.name]; p != nil && (p.key().topicID == meta.UUID{} || l.topicID == meta.UUID{}) {
			t.attach(p, l)
			delete(before, l.name)
		} else {
			t.attach(&tracked{direct: t.once || t.lastCut.IsZero(), deep: true}, l)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		p := before[name]
		if p.log = nil; p.entry == nil {
			p.cancelJob()
			continue
		}
		if t.tracked[name] != nil { // a newer topic has the name
			topic, _, _ := layout.ParsePartitionDir(name)
			name = layout.AsideDir(cmp.Or(topic, "topic"), p.entry.Index, checkpoint.RandomUUID(), layout.StrayDirSuffix)
		}
		t.tracked[name] = p
	}
}

func (t *ledger) attach(p *tracked, l *partitionLog) {
	t.tracked[l.name] = p
	if p.log != l {
		p.log, p.stamp, p.due = l, stamp{}, true
		t.aim(p)
		if p.direct && p.job != nil && l.failure == nil {
			l.failure = errFirstUpload
		}
	}
}

// aim tells the log which segments the backup needs no more of.
func (t *ledger) aim(p *tracked) {
	next := tail{stored: p.entry}
	if p.entry != nil {
		for _, r := range t.lostOf(p) {
			next.floor = max(next.floor, r.To)
			// A repair leaves its placeholder inside a segment, which the entry then keeps as a whole.
			if n := headLength(p.entry.Segments, r.To); n < len(p.entry.Segments) {
				next.floor = max(next.floor, p.entry.Segments[n-1].End)
			}
		}
		for _, s := range slices.Backward(p.entry.Segments) {
			if next.from = s.Base; s.SizeBytes > 0 {
				break
			}
		}
	}
	if t.directory && next.floor == 0 { // it has no jobs that follow the cleaner
		next.from = 0
	}
	next.from = max(next.from, next.floor)
	if l := p.log; l.tail != nil && l.tail.floor != next.floor {
		l.pinned = false
	}
	p.log.tail = &next
}

// lostOf returns the ranges that the volume has lost and the entry has records of.
func (t *ledger) lostOf(p *tracked) (ranges []volume.AbsentRange) {
	if p.entry == nil {
		return nil
	}
	all := slices.Concat(t.lost[p.noted()], p.lostInGaps())
	slices.SortStableFunc(all, func(a, b volume.AbsentRange) int { return cmp.Compare(a.To, b.To) })
	for _, r := range all {
		if n := headLength(p.entry.Segments, r.To); n > 0 && r.From < p.entry.Segments[n-1].End && r.To > p.entry.LogStart {
			ranges = append(ranges, r)
		}
	}
	return ranges
}

// noted names the partition in the volume's notes.
func (p *tracked) noted() volume.AbsentLog {
	key := p.key()
	return volume.AbsentLog{TopicID: key.topicID, Index: key.index}
}

// idleNotes returns the lost ranges that the entries have no records of. Once an entry has the placeholder, its
// note would keep that from compaction.
func (t *term) idleNotes() map[volume.AbsentLog][]volume.AbsentRange {
	if len(t.lost) == 0 || t.once { // the command may be writing to another bucket
		return nil
	}
	needed := map[volume.AbsentLog][]volume.AbsentRange{} // two entries may have one topic id
	for _, p := range t.tracked {
		needed[p.noted()] = append(needed[p.noted()], t.lostOf(p)...)
	}
	for log, ranges := range needed {
		needed[log] = slices.DeleteFunc(slices.Clone(t.lost[log]), func(r volume.AbsentRange) bool { return slices.Contains(ranges, r) })
	}
	return needed
}

// lostRemedy says how to end the keeping of a range.
func (t *ledger) lostRemedy(p *tracked, r volume.AbsentRange) string {
	giveUp := "give them up by removing " + t.notes.LostPath(p.noted(), r)
	if t.directory {
		giveUp = "use a new directory"
	} else if !slices.Contains(t.lost[p.noted()], r) { // a gap has no note
		giveUp = "give them up with kaas topics trim"
	}
	return fmt.Sprintf("get them back with kaas doctor --repair --from %s, or %s", t.target, giveUp)
}

// prepare readies a partition for a cut. It runs beside that of other partitions.
func (t *term) prepare(p *tracked) {
	if p.job != nil {
		// A compacted segment relies on later records, so it enters only a cut that begins after its upload.
		finished, done := p.job.take()
		p.results, p.jobDone = append(p.results, finished...), done
	}
	l := p.log
	if l == nil || l.failure != nil {
		return
	}
	l.failure = l.guard(t.Logger, "archive.prepare", func() error { return t.prepareLog(p) })
	if l.halted != nil {
		p.cancelJob()
	}
}

// prepareLog returns why the cut cannot read the log.
func (t *term) prepareLog(p *tracked) error {
	l := p.log
	if p.job != nil && errors.Is(p.job.failure(), contain.ErrPanic) {
		return p.job.failure()
	}
	if err := l.readGaps(); err != nil {
		return err
	}
	if p.direct && t.uploadDirectly(p) {
		return errFirstUpload
	}
	t.aim(p)
	now := stampOf(l.volume, l.path)
	if now != p.stamp {
		p.stamp, p.unsureSince, p.due, l.pinned = now, time.Now(), true, false
	} else if !p.unsureSince.IsZero() && time.Since(p.unsureSince) > archiveStampTime {
		p.unsureSince, p.due, l.pinned = time.Time{}, true, false
	}
	return nil
}

// purged reports whether a partition that is not on the volume leaves the cut.
func (t *ledger) purged(p *tracked) (bool, error) {
	e := p.entry
	if !slices.ContainsFunc(e.Segments, func(s *bucket.Segment) bool { return s.SizeBytes > 0 }) || t.source.deleted(e.TopicID) {
		return true, nil
	}
	return t.notes.Purged(e.TopicID)
}

func (t *ledger) errGone(p *tracked) error {
	return errors.New("it is not on the volume, and no deletion is recorded; restore its topic, or give it up by creating the empty file " + t.notes.PurgedPath(p.entry.TopicID))
}

// keepResources adds to m what the volume has lost of the earlier files. It refuses to replace a
// standalone broker's resources by none, because that always has its resource journal among them.
func (t *ledger) keepResources(m *manifest, before []bucket.File) error {
	isResource := func(f file) bool { return strings.HasPrefix(f.Path, layout.ResourcesName) }
	wasResource := func(f bucket.File) bool { return isResource(file(f)) }
	if m.NodeID >= 0 && !slices.ContainsFunc(m.Files, isResource) && slices.ContainsFunc(before, wasResource) {
		return fmt.Errorf("%s/%s is empty; is it mounted?", t.source.home(), layout.ResourcesName)
	}
	keepSchemaIDs(m, before)
	t.keepSettings(m, before)
	return nil
}

// markStale keeps the entry's last good state.
func (t *ledger) markStale(name string, p *tracked, began time.Time) {
	if p.entry == nil {
		l := p.log
		p.entry = &bucket.Partition{TopicID: l.topicID, Index: l.index, LogDir: l.logDir, CleanedTo: -1}
	}
	e := *p.entry
	e.Name = name
	before := e.State()
	if before != bucket.Diverged { // judge needs that state until the log fits again
		sinceMs := cmp.Or(e.StaleSinceMs, cmp.Or(p.readAt, began).UnixMilli())
		e.SetState(stateAfter(p.failure), sinceMs, fmt.Sprintf("%.1000s", p.failure))
	}
	if e.State().Failed() && !before.Failed() && !t.once {
		t.logger.Error("the bucket keeps the last good state of a partition, and the backup goes on with the others", "partition", name, "reason", e.StaleReason)
	}
	if e.Name != p.entry.Name || e.StaleReason != p.entry.StaleReason {
		p.entry = &e
	}
}

// stateAfter returns the state of an entry that a failure keeps from following its log.
func stateAfter(failure error) bucket.State {
	switch {
	case errors.Is(failure, errFirstUpload):
		return bucket.Uploading
	case errors.Is(failure, errDiverged):
		return bucket.Diverged
	}
	return bucket.Stale
}
