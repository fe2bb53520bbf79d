package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/budget"
	"kaas/internal/clock"
	"kaas/internal/contain"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/volume"
)

const (
	// archiveUploads is how many segments and chunks are sent at once beside the rounds, and
	// archiveGatherers for how many partitions. Small objects cost a round trip each.
	archiveUploads   = 8
	archiveGatherers = 8
	// commandUploads takes the place of both in kaas backup, for which somebody waits.
	commandUploads = 16
	// archiveQuietRounds is how many rounds a first upload may take before incomplete cuts record its progress.
	archiveQuietRounds = 3
	// archiveNoteTime is how long the volume remembers a purged topic, for a
	// bucket that gets only an occasional backup.
	archiveNoteTime = 400 * 24 * time.Hour
)

// errFirstUpload ends a round that could not include everything yet.
var errFirstUpload = errors.New("the first upload has not finished")

// errRecovering repeats a cut during which a log has lost records.
var errRecovering = transient{errors.New("a partition was being recovered")}

// term makes the rounds under one claim of the bucket. One goroutine calls its methods.
type term struct {
	ArchiverOptions
	ledger
	writer *bucket.Writer
	place  bucket.Place
	full   bool

	// resources has the files of the last cut. resourcesErr says why they are older than its partitions.
	resources    bucket.Cut
	tieredFiles  tieredTopics
	resourcesErr error
	rounds       int64
	recordedMs   int64
	warned       bool // of uploads that still fail
	audits       audits
	cutMemory    budget.Holding
	jobMemory    readMemory

	// background has the uploads beside the rounds and the deletion of objects.
	background         sync.WaitGroup
	spawn              func(func(context.Context))
	stop               context.CancelFunc
	gatherers, uploads chan struct{} // semaphores
	firstUploads       atomic.Int64
	uploaded           chan struct{} // signals the end of the first uploads and repairs
	collecting         atomic.Bool
	// panicked is the panic of background work that belongs to no partition. It ends the term.
	panicked atomic.Pointer[error]
}

// beginTerm claims the bucket. The term owns the source, also after an error.
func beginTerm(ctx context.Context, o ArchiverOptions, s source) (*term, error) {
	place := bucket.PlaceAt(vfs.OS, s.home(), s.clusterID())
	w, err := bucket.Claim(ctx, o.Store, place, bucket.Options{
		Window: o.RestoreWindow, Clock: o.clock, Salvage: o.salvage,
		Force: o.force, Required: o.required, Installation: o.Installation,
		Reserved: func(objects int) {
			o.Logger.Warn("expired segments stay in the bucket, because another copy of the volume may need them; "+
				"once no such copy is in use, run kaas backup --release "+o.Store.String(), "objects", objects)
		},
		Broken: func(err error) {
			o.Logger.Error("some cuts cannot be restored, and the next is written in full; check what else deletes from the bucket, and run kaas restore --verify-only", "error", err)
		},
	})
	notes := volume.Absences{Volume: place.Volume, Dir: place.Dir}
	if err == nil {
		err = errors.Join(place.RecordCut(w.Term(), 0), notes.Prepare())
	}
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	t := &term{
		ArchiverOptions: o, writer: w, place: place,
		ledger: ledger{
			follower: newFollower(s, budget.ProcessDescriptors().ArchiverFiles()),
			logger:   o.Logger, records: bucketRecords{o.Store}, notes: notes, target: o.Store.String(),
			tracked: map[string]*tracked{},
		},
		gatherers: make(chan struct{}, archiveGatherers), uploads: make(chan struct{}, archiveUploads), uploaded: make(chan struct{}, 1),
	}
	t.followed, t.awaited, t.hold = t.match, func(l *partitionLog) bool { return t.awaits(t.tracked[l.name], l.failure) }, o.Hold
	ctx, t.stop = context.WithCancel(ctx)
	t.spawn = func(work func(context.Context)) { t.background.Go(func() { t.runBeside(ctx, work) }) }
	s.keepJournalsIn(o.CacheDir, o.Logger)
	t.panicLogger = o.Logger
	t.readMemory = newReadMemory(&o.Memory, budget.ArchiveRounds)
	t.jobMemory = newReadMemory(&o.Memory, budget.ArchiveJobs)
	t.cutMemory = budget.NewAllowance(o.Memory.Archiver, budget.ArchiveCut).Hold()
	if c := w.Cut(); c != nil {
		t.resources, t.lastCut = bucket.Cut{Time: c.Time, NodeID: c.NodeID, NextProducerID: c.NextProducerID, Files: c.Files}, c.Time
		if c.FilesStaleSinceMs != 0 {
			t.resources.Time = time.UnixMilli(c.FilesStaleSinceMs)
		}
		if now := time.Now(); c.Time.After(now) { // another clock was ahead, and the cut would not age
			t.lastCut = now
		}
		for _, p := range c.Partitions {
			t.tracked[p.Name] = &tracked{entry: p, readAt: c.Time, direct: p.State() == bucket.Uploading, deep: true}
			if p.State() == bucket.Uploading {
				t.lastCut = time.Time{}
			}
		}
	}
	return t, nil
}

func (t *term) runBeside(ctx context.Context, work func(context.Context)) {
	defer func() {
		if cause := recover(); cause != nil {
			t.panicked.Store(new(contain.Archiver.Recovered(t.Logger, cause)))
		}
	}()
	work(ctx)
}

// close may be called on nil.
func (t *term) close() {
	if t == nil {
		return
	}
	t.stop()
	t.background.Wait()
	t.cutMemory.Release()
	t.follow(nil)
	if err := t.source.close(); err != nil {
		t.Logger.Warn("cannot close the log directories", "error", err)
	}
}

// round commits one cut.
func (t *term) round(ctx context.Context) error {
	if err := t.panicked.Load(); err != nil {
		return *err
	}
	t.rounds++
	defer t.closeFiles()
	if err := t.audit(ctx); err != nil {
		return err
	}
	cutCtx, cancel := withCutTime(ctx)
	defer cancel()
	var began time.Time
	backoff := clock.Backoff{First: backupRetryPause, Max: archiveRetryPause}
	for {
		began = time.Now()
		err := t.cut(cutCtx)
		if err == nil {
			err = t.pack(ctx, t.fresh())
		}
		if err == nil {
			break
		}
		if !isTransient(err) {
			return err
		}
		if ended := pause(cutCtx, backoff.Next()); ended != nil {
			return fmt.Errorf("%w (last attempt: %v)", ended, err)
		}
	}
	idle := t.idleNotes()
	c, complete := t.assemble(began)
	t.startGathering()
	if !complete && (t.once || t.rounds <= archiveQuietRounds) {
		return cmp.Or(t.uploadErr(errFirstUpload), errFirstUpload)
	}
	if t.once && t.repairing() {
		return errFirstUpload
	}
	if stale := t.stale(); (t.full || t.writer.Salvaged()) && len(stale) > 0 {
		return fmt.Errorf("%s: %s. The backup is unchanged", stale[0].Name, stale[0].Reason)
	}
	if t.writer.Salvaged() { // a leader may still evict by a cut that it has read before the damage
		var err error
		if c.Partitions, err = t.nameEvicted(ctx); err != nil {
			return err
		}
	}
	t.recordedMs = max(t.recordedMs, began.UnixMilli())
	if err := t.place.RecordCut(t.writer.Term(), t.recordedMs); err != nil {
		return err
	}
	if err := t.writer.Commit(ctx, c); err != nil {
		return err
	}
	t.forgetLost(idle)
	t.noteDamage()
	whole := t.audits.damage == nil // otherwise the packs of earlier cuts may have the only copy
	if !t.once && whole && !t.anyMayLackRemote() && t.collecting.CompareAndSwap(false, true) {
		tidy := t.rounds%t.gatherRounds == 1
		t.spawn(func(ctx context.Context) {
			defer t.collecting.Store(false)
			t.collect(ctx, tidy)
		})
	}
	if !complete {
		return cmp.Or(t.uploadErr(errFirstUpload), errFirstUpload)
	}
	t.warnOfUploads()
	if whole {
		t.lastCut = began
	}
	return nil
}

// forgetLost follows a commit, which shows that no other archiver has the records.
func (t *term) forgetLost(idle map[volume.AbsentLog][]volume.AbsentRange) {
	for log, ranges := range idle {
		for _, r := range ranges {
			if err := t.notes.ForgetLost(log, r); err != nil && t.rounds%t.gatherRounds == 1 {
				t.Logger.Warn("cannot remove a note that is no longer needed", "error", err)
			}
		}
	}
}

// closeFiles leaves no descriptor between rounds. It would keep a deleted segment's space.
func (t *term) closeFiles() {
	for _, l := range t.logs {
		for _, g := range l.segments {
			l.close(g)
		}
	}
}

// cut fixes the ends of the logs, and decides for each partition whether the bucket follows it.
func (t *term) cut(ctx context.Context) (err error) {
	if t.lost, err = t.notes.Lost(); err != nil {
		return err
	}
	if err := t.locate(ctx); err != nil {
		return err
	}
	err = each(slices.Collect(maps.Values(t.tracked)), backupCopiers, func(p *tracked) error {
		t.prepare(p)
		return nil
	})
	if err != nil {
		return err
	}
	if err := t.findCut(ctx); err != nil {
		return err
	}
	t.readResources(ctx)
	if t.resourcesErr != nil && (t.once || t.resources.Time.IsZero()) {
		return t.resourcesErr
	}
	// Recovery notes a loss before it changes the log.
	if lost, err := t.notes.Lost(); err != nil {
		return err
	} else if !maps.EqualFunc(lost, t.lost, slices.Equal) || t.aimsBelowLoss() {
		return errRecovering
	}
	if err := t.namePinned(ctx); err != nil {
		return err
	}
	var awaited error // the patience with all missing partitions begins together
	for name, p := range t.tracked {
		if p.log != nil {
			if p.failure = p.log.failure; p.failure == nil {
				p.failingSince = time.Time{}
				if p.failure, err = t.judgeGuarded(ctx, p); err != nil {
					return err
				}
			}
		} else if purged, err := t.purged(p); err != nil {
			return err
		} else if p.failure = t.errGone(p); purged {
			p.cancelJob()
			delete(t.tracked, name)
		} else if t.awaits(p, p.failure) { // a listing can miss a directory that is being renamed
			awaited = transient{p.failure}
		}
	}
	return awaited
}

// judgeGuarded makes a panic the verdict.
func (t *term) judgeGuarded(ctx context.Context, p *tracked) (verdict, err error) {
	halted := p.log.guard(t.Logger, "archive.judge", func() error {
		verdict, err = t.judge(ctx, p)
		return nil
	})
	return cmp.Or(halted, verdict), err
}

// awaits reports whether the cut should wait for a partition, whose failure may be a move.
func (t *term) awaits(p *tracked, failure error) bool {
	if failure == errFirstUpload || errors.Is(failure, contain.ErrPanic) || errors.Is(failure, errBatchTooLarge) {
		return false
	}
	if p.failingSince.IsZero() {
		p.failingSince = time.Now()
	}
	isStale := p.entry != nil && p.entry.State().Failed()
	return !isStale && time.Since(p.failingSince) < t.patience
}

// readResources keeps the files of the last cut if they cannot be read.
func (t *term) readResources(ctx context.Context) {
	var m manifest
	err := t.source.readResources(ctx, &m)
	for retries := 0; retries < 3 && isTransient(whileReading(err)); retries++ {
		err = t.source.readResources(ctx, &m)
	}
	if err == nil {
		err = t.keepResources(&m, t.resources.Files)
	}
	if err == nil {
		files := toBucketFiles(m.Files, t.resources.Files)
		t.resources = bucket.Cut{Time: time.Now(), NodeID: m.NodeID, NextProducerID: m.NextProducerID, Files: files}
	} else if t.resourcesErr == nil && !t.once && !t.resources.Time.IsZero() && ctx.Err() == nil {
		t.Logger.Error("the resources cannot be read, and the bucket keeps their last state", "error", err)
	}
	t.resourcesErr, t.tiered = err, t.tieredFiles.update(t.resources.Files)
}

// fresh returns the logs that the cut has as they are on the volume.
func (t *term) fresh() (logs []*partitionLog) {
	for _, l := range t.sortedLogs() {
		if p := t.tracked[l.name]; p.failure == nil && !p.awaitsGap() {
			logs = append(logs, l)
		}
	}
	return logs
}

// assemble returns the cut. complete is false while a first upload is under way.
func (t *term) assemble(began time.Time) (_ *bucket.Cut, complete bool) {
	c := t.resources
	if t.resourcesErr != nil {
		c.FilesStaleSinceMs = t.resources.Time.UnixMilli()
	}
	c.Time, complete = began, true
	for name, p := range t.tracked {
		if p.failure == nil {
			p.failure = p.log.guard(t.Logger, "archive.enter", func() error {
				t.advanceEntry(p, began, t.applyResults)
				return nil
			})
		}
		if p.failure != nil {
			t.markStale(name, p, began)
			t.reportDamage(p.log, p.failure)
		}
		complete = complete && p.failure != errFirstUpload
		c.Partitions = append(c.Partitions, p.entry)
	}
	clear(t.known)
	return &c, complete
}

// collect deletes expired objects. tidy also removes the notes that the volume no longer needs.
func (t *term) collect(ctx context.Context, tidy bool) {
	err := t.writer.Collect(ctx)
	if tidy {
		err = errors.Join(err, t.place.ForgetCuts(), t.notes.ForgetPurged(time.Now().Add(-archiveNoteTime)))
	}
	if err != nil && ctx.Err() == nil {
		t.Logger.Warn("the backup is complete, but what it has superseded remains", "error", err)
	}
}

func (t *term) stale() (stale []StalePartition) {
	for _, p := range t.tracked {
		if e := p.entry; e != nil && e.State().Failed() {
			stale = append(stale, StalePartition{e.Name, time.UnixMilli(e.StaleSinceMs), e.StaleReason})
		}
	}
	if t.resourcesErr != nil {
		stale = append(stale, StalePartition{layout.ResourcesName, t.resources.Time, t.resourcesErr.Error()})
	}
	slices.SortFunc(stale, func(a, b StalePartition) int { return cmp.Compare(a.Name, b.Name) })
	return stale
}

func (t *term) report(s *Status) {
	s.LastCut, s.Stale, s.Partitions, s.SizeBytes, s.PendingBytes = t.lastCut, t.stale(), len(t.tracked), 0, 0
	s.Damage = t.audits.damage
	if c := t.writer.Cut(); c != nil {
		s.SizeBytes = c.SizeBytes()
	}
	for _, p := range t.tracked {
		if p.job != nil && p.job.direct {
			s.PendingBytes += p.job.pendingBytes.Load()
		}
	}
}
