package backup

import (
	"context"
	"errors"
	"slices"

	"kaas/archive/bucket"
	"kaas/internal/parallel"
)

// archiveDirectBytes is the size from which a partition's first upload runs beside the rounds.
const archiveDirectBytes = 1 << 20

// This file starts the jobs that upload segments and chunks beside the rounds, and enters their results.

func isObject(s *bucket.Segment) bool {
	return len(s.Extents) == 1 && s.Extents[0].Object.Kind == bucket.KindSegment
}

// firstPack returns the index of the first extent that is in a pack, or -1.
func firstPack(s *bucket.Segment) int {
	return slices.IndexFunc(s.Extents, func(e bucket.Extent) bool { return e.Object.Kind == bucket.KindPack })
}

func (p *tracked) cancelJob() {
	if p.job != nil {
		p.job.cancel()
		p.repair = p.repair || p.job.repair
	}
	p.job, p.results, p.jobDone, p.due = nil, nil, false, true
}

// startGathering gives a job to each partition that may have work.
func (t *term) startGathering() {
	crowdedFrom := t.weighCut()
	for _, p := range t.tracked {
		if p.failure != nil || p.job != nil {
			continue
		}
		repair := p.repair && t.canRepair(p)
		p.repair = false
		if repair {
			t.startJob(p, &job{repair: true})
		}
		if repair || t.once {
			continue
		}
		segments := p.entry.Segments
		if p.gatherAt == 0 && slices.ContainsFunc(segments, func(s *bucket.Segment) bool { return firstPack(s) >= 0 }) {
			// An earlier term's packs count, or a broker that restarts often would never gather them.
			last := segments[len(segments)-1]
			p.gatherAt = t.rounds + max(t.gatherRounds-int64(len(last.Extents)-firstPack(last)), 1)
		}
		crowded := crowdedFrom > 0 && extentsInPacks(p.entry) >= crowdedFrom
		chunks := crowded || p.gatherAt != 0 && t.rounds >= p.gatherAt
		if t.rounds >= p.restUntil && (chunks || p.due && len(segments) > 1) {
			t.startJob(p, &job{chunks: chunks, crowded: crowded})
		}
	}
}

func (t *term) startJob(p *tracked, j *job) {
	j.writer, j.uploads, j.log, j.entry, j.deep = t.writer, t.uploads, partitionLog{place: p.log.place}, p.entry, p.deep
	j.logger, j.log.memory = t.Logger, t.jobMemory
	j.lost, j.missing = t.lostOf(p), t.audits.missing
	_, j.shared = t.source.(*cluster)
	if j.entry == nil {
		j.entry = new(bucket.Partition)
	}
	if p.job, p.due, p.deep = j, false, false; j.chunks {
		p.gatherAt = 0
	}
	awaited := j.direct || j.repair
	if awaited {
		t.firstUploads.Add(1)
	}
	canceled, cancel := context.WithCancel(context.Background())
	j.cancel = cancel
	t.spawn(func(ctx context.Context) {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		defer context.AfterFunc(canceled, stop)()
		err := acquire(ctx, t.gatherers)
		if err == nil {
			err = j.guard("archive.job", func() error { return j.run(ctx) })
			t.reportDamage(&j.log, err)
			<-t.gatherers
		}
		if j.finish(err); awaited && t.firstUploads.Add(-1) == 0 {
			parallel.Signal(t.uploaded)
		}
	})
}

func acquire(ctx context.Context, semaphore chan<- struct{}) error {
	select {
	case semaphore <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// uploadDirectly reports whether a partition's first upload is under way, and starts it if the log is large.
// What is left after a few passes goes into the round, which also finds out what is wrong with a log.
func (t *term) uploadDirectly(p *tracked) bool {
	l := p.log
	if p.job != nil {
		if _, ofStore := errors.AsType[uploadError](p.job.failure()); p.jobDone && ofStore && !t.once {
			p.passes = 1
		}
		e := bucket.Partition{Name: l.name, TopicID: l.topicID, Index: l.index, LogDir: l.logDir, CleanedTo: -1}
		if p.entry != nil {
			e = *p.entry
		}
		if e.Segments = t.applyResults(p, e.Segments); len(e.Segments) > 0 {
			e.LogStart, p.entry = max(e.LogStart, e.Segments[0].Base), &e
		}
		if p.job != nil {
			return true
		}
	}
	evictable := p.passes == 0 && (t.full && t.forgetLocal(p) || t.writer.Salvaged())
	pendingBytes, leastBytes := l.sizeBeyond(p.entry), int64(backupSmallPassBytes)
	if evictable {
		leastBytes = 0
	} else if p.passes == 0 {
		leastBytes = archiveDirectBytes
	}
	p.passes++
	if p.direct, p.due = pendingBytes >= leastBytes && p.passes <= backupPasses, true; p.direct {
		j := &job{direct: true}
		j.pendingBytes.Store(pendingBytes)
		t.startJob(p, j)
	}
	return p.direct
}

// applyResults returns the segments with what the partition's job has uploaded.
func (t *term) applyResults(p *tracked, segments []*bucket.Segment) []*bucket.Segment {
	if len(p.results) > 0 {
		segments, p.uploadErr = slices.Clone(segments), nil
	}
	lost := t.lostOf(p)
	for _, r := range p.results {
		if r.segment == nil {
			segments = r.replacePacks(segments)
		} else if from, to, ok := replaces(segments, r.segment.Base, r.next, r.segment.SizeBytes, lost, p.job.direct); ok {
			segments = slices.Replace(segments, from, to, r.segment)
		} else {
			p.cancelJob() // its later results may rely on this one
			break
		}
	}
	if p.results = nil; p.jobDone {
		t.endJob(p)
	}
	return segments
}

func (t *term) endJob(p *tracked) {
	j, err := p.job, p.job.failure()
	j.cancel()
	p.job, p.jobDone, p.uploadErr = nil, false, nil
	if err == nil {
		p.warned = false
		return
	}
	if p.due, p.deep = true, p.deep || j.deep; j.chunks {
		p.gatherAt = t.rounds
	}
	_, ofStore := errors.AsType[uploadError](err)
	if p.restUntil = t.rounds + archiveBackoffRounds; ofStore {
		p.uploadErr = err
		return
	} else if isTransient(err) { // the broker has moved or replaced a file
		return
	}
	if p.restUntil = t.rounds + t.gatherRounds; !p.warned && !j.direct {
		t.Logger.Warn("a segment cannot be uploaded as a whole, so the bucket keeps its earlier copy; run kaas doctor", "partition", p.log.name, "error", err)
	}
	p.warned = true
}

// uploadErr returns the store's error for a job of a partition with this failure. A store can take a round's
// small objects and refuse large ones. kaas backup sends them in packs then.
func (t *term) uploadErr(failure error) error {
	for _, p := range t.tracked {
		if p.uploadErr != nil && p.failure == failure && !t.once {
			return p.uploadErr
		}
	}
	return nil
}

func (t *term) warnOfUploads() {
	err := t.uploadErr(nil)
	if err != nil && !t.warned {
		t.Logger.Warn("the backup is current, but the upload of a whole segment has failed and is tried again; until then it cannot be tiered", "error", err)
	}
	t.warned = err != nil
}

// replacePacks puts a chunk in the place of the extents that it has gathered, if they are still there.
func (r result) replacePacks(segments []*bucket.Segment) []*bucket.Segment {
	i := headLength(segments, r.base)
	if i == len(segments) {
		return segments
	}
	s := *segments[i]
	if at := slices.Index(s.Extents, r.packs[0]); at >= 0 && len(s.Extents)-at >= len(r.packs) && slices.Equal(s.Extents[at:][:len(r.packs)], r.packs) {
		s.Extents = slices.Concat(s.Extents[:at], []bucket.Extent{r.chunk}, s.Extents[at+len(r.packs):])
		s.TableBytes, s.TableCRC, s.Aborted = 0, 0, nil // it may have replaced a missing segment object
		segments[i] = &s
	}
	return segments
}
