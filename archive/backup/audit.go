package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/contain"
)

// An old object can be part of every later cut, and a lifecycle rule or a person can delete it. An
// audit lists the objects of the last cut beside the rounds. Jobs upload the missing bytes under new
// keys, as far as the volume has them. Until the cut is whole again, the backup counts as failing.

const (
	// auditRounds is the least number of rounds from one audit to the next. A large bucket gets
	// auditRoundsPerRequest for each request of its listings, which bounds their cost.
	auditRounds           = 6
	auditRoundsPerRequest = 2
	// auditPatience is how long a term's first round waits for its audit.
	auditPatience = 5 * time.Second
)

// missingObjects is the result of an audit. It is never changed, so jobs share it.
type missingObjects map[bucket.ObjectID]bool

// firstIn returns the index of a segment's first extent that is missing, or -1.
func (m missingObjects) firstIn(s *bucket.Segment) int {
	return slices.IndexFunc(s.Extents, func(e bucket.Extent) bool { return m[e.Object] })
}

// of returns the segments that lack an extent. The entry may be nil.
func (m missingObjects) of(e *bucket.Partition) (damaged []*bucket.Segment) {
	if e == nil || len(m) == 0 {
		return nil
	}
	for _, s := range e.Segments {
		if m.firstIn(s) >= 0 {
			damaged = append(damaged, s)
		}
	}
	return damaged
}

// audits is a term's state of them.
type audits struct {
	running   chan auditResult // nil between two
	nextRound int64
	failed    bool // the last one could not list the bucket
	missing   missingObjects
	// damage says why the last cut cannot be restored in full.
	damage error
}

type auditResult struct {
	missing  missingObjects
	requests int64
	err      error
}

// audit starts an audit if one is due, and takes the result of one that has ended.
func (t *term) audit(ctx context.Context) error {
	a := &t.audits
	if c := t.writer.Cut(); c != nil && a.running == nil && t.rounds >= a.nextRound && (!t.once || t.rounds == 1) {
		done := make(chan auditResult, 1)
		a.running = done
		t.spawn(func(ctx context.Context) {
			var r auditResult
			r.err = contain.Archiver.Run(t.Logger, func() (err error) {
				r.missing, r.requests, err = bucket.FindMissing(ctx, t.Store, c)
				return err
			})
			done <- r
		})
	}
	if a.running == nil || t.rounds > 1 && len(a.running) == 0 {
		return nil
	}
	var impatient <-chan time.Time
	if !t.once {
		impatient = time.After(auditPatience)
	}
	select {
	case result := <-a.running:
		return t.endAudit(result)
	case <-impatient:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (t *term) endAudit(r auditResult) error {
	a := &t.audits
	a.running, a.nextRound = nil, t.rounds+max(auditRounds, r.requests*auditRoundsPerRequest)
	if r.err != nil {
		if t.once {
			return r.err
		}
		if !a.failed {
			t.Logger.Warn("cannot check that the bucket still has the backup's objects; trying again", "error", r.err)
		}
		a.failed = true
		return nil
	}
	example := ""
	for _, p := range t.tracked {
		damaged := r.missing.of(p.entry)
		p.repair = len(damaged) > 0
		for _, s := range damaged {
			if id := s.Extents[r.missing.firstIn(s)].Object; !a.missing[id] {
				example = id.Key()
			}
		}
	}
	if example != "" {
		t.Logger.Error("objects of the backup are missing, and are uploaded again as far as the volume has their records; "+
			"earlier cuts stay damaged. Check the bucket's lifecycle rules, and what else deletes from it",
			"bucket", t.Store.String(), "objects", len(r.missing), "example", example)
	}
	a.missing, a.failed = r.missing, false
	return nil
}

// canRepair reports whether the volume may have bytes that the bucket has lost of a partition.
func (t *term) canRepair(p *tracked) bool {
	damaged := t.audits.missing.of(p.entry)
	return len(damaged) > 0 && damaged[len(damaged)-1].End > p.log.head.first
}

// repairing reports whether a job is uploading missing bytes that a later cut will name.
func (t *term) repairing() bool {
	for _, p := range t.tracked {
		if p.failure == nil && p.job != nil && p.job.repair {
			return true
		}
	}
	return false
}

// noteDamage follows a commit.
func (t *term) noteDamage() {
	before := t.audits.damage
	damage := t.findDamage()
	t.audits.damage = damage
	switch {
	case t.once: // the command reports it
	case damage == nil && before != nil:
		t.Logger.Info("the newest cut has all its objects again")
	case errors.Is(damage, errOnlyCopy) && !errors.Is(before, errOnlyCopy):
		t.Logger.Error("the continuous backup fails", "error", damage)
	}
}

var errOnlyCopy = errors.New("the volume does not have these records")

// findDamage describes one partition whose records the bucket lacks. It prefers one that no upload repairs.
func (t *term) findDamage() (damage error) {
	damaged := map[string][]*bucket.Segment{}
	for name, p := range t.tracked {
		if segments := t.audits.missing.of(p.entry); len(segments) > 0 || errors.Is(p.failure, errLacksRemote) {
			damaged[name] = segments
		}
	}
	for _, name := range slices.Sorted(maps.Keys(damaged)) {
		p, segments := t.tracked[name], damaged[name]
		if len(segments) == 0 {
			return p.failure
		}
		gone := len(segments)
		if p.log != nil {
			gone = headLength(segments, p.log.head.first)
		}
		if gone > 0 {
			return fmt.Errorf("%w, and %w. Bring the objects back from earlier versions. "+
				"Otherwise try an earlier cut with kaas restore --topic --at, or save the other "+
				"records with kaas restore --copy --skip-damaged. Then purge the topic, or run "+
				"kafka-delete-records.sh below offset %d, which also deletes all earlier records",
				t.errMissing(name, segments[:gone]), errOnlyCopy, segments[gone-1].End)
		}
		if damage == nil {
			damage = fmt.Errorf("%w. They have not been uploaded again yet; if that lasts, run kaas doctor", t.errMissing(name, segments))
		}
	}
	return damage
}

func (t *term) errMissing(name string, damaged []*bucket.Segment) error {
	first := damaged[0]
	key := first.Extents[t.audits.missing.firstIn(first)].Object.Key()
	return fmt.Errorf("the newest cut cannot be restored: objects of %s between the offsets %d and %d are missing, such as %s/%s",
		name, first.Base, damaged[len(damaged)-1].End-1, t.Store, key)
}
