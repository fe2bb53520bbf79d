package backup

import (
	"context"
	"errors"
	"fmt"

	"kaas/archive/bucket"
	"kaas/logstore/volume"
)

// rechainPauseRounds is the longest pause between two attempts at a new chain: an hour of failed
// rounds at the default interval. Each attempt leaves a claim, and may upload the volume.
const rechainPauseRounds = 120

// rechain paces an archiver's attempts to replace a chain of manifests that cannot be read.
type rechain struct {
	due         bool
	wait, pause int   // in rounds
	err         error // of the last attempt
}

// begin starts a term, and owns the source. A broken chain fails one round, so that the status shows
// it, and the next round salvages it. Unlike kaas backup --full, that gives up no records.
func (a *Archiver) begin(ctx context.Context, s source, place bucket.Place, last bucket.LastCut) (*term, error) {
	o := a.options
	if o.Tiering {
		o.required = last
	}
	r := &a.rechain
	if r.due {
		r.due = false
		if r.err = a.salvage(ctx, s, place); r.err == nil {
			return a.claim(ctx)
		}
		if ctx.Err() == nil {
			a.options.Logger.Warn("cannot start a new chain of manifests; trying again later", "error", r.err)
		}
		r.pause = min(2*r.pause+1, rechainPauseRounds)
		r.wait = r.pause
		return nil, bucket.Classify(r.err, bucket.ErrDamaged)
	}
	t, err := beginTerm(ctx, o, s)
	if err == nil {
		*r = rechain{}
		if noted := last.TimeIn(a.store); t.writer.Cut() == nil && !noted.IsZero() {
			a.options.Logger.Error("the bucket has lost all cuts, and the volume is uploaded again; "+
				"check the endpoint and the account, the bucket's lifecycle rules, and what else deletes from it",
				"bucket", a.store.String(), "lastCut", noted)
		}
	}
	if bucket.NeedsSalvage(err) {
		r.wait--
		r.due = r.wait <= 0
		if r.err != nil {
			err = fmt.Errorf("%w. The broker's own attempt has failed: %v", err, r.err)
		}
	}
	return t, err
}

// salvage owns the source.
func (a *Archiver) salvage(ctx context.Context, s source, place bucket.Place) error {
	lost, err := volume.Absences{Volume: place.Volume, Dir: place.Dir}.Lost()
	if err == nil && len(lost) > 0 {
		err = errors.New("the volume has lost records that only the damaged chain may have; " +
			"bring its manifests back, or give them up with kaas backup --full")
	}
	if err != nil {
		return errors.Join(err, s.close())
	}
	o := a.options
	o.salvage = true
	_, err = commitOnce(ctx, o, s, Options{})
	return err
}
