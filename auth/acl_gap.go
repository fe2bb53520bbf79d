package auth

import (
	"context"
	"slices"
	"time"

	"kaas/meta"
)

// gapRetry is how soon the directory checks again whether its watch has caught up.
const gapRetry = 50 * time.Millisecond

// followGap publishes a wider gap at once, and a narrower one when the missing users are in force.
func (d *Directory) followGap(ctx context.Context) {
	gap := d.options.Gap.Load()
	if gap < d.gap && !d.caughtUp(ctx) {
		d.gapTask.Schedule(gapRetry)
		return
	}
	d.gap = gap
	d.publish()
}

func (d *Directory) caughtUp(ctx context.Context) bool {
	users, _, err := d.options.Store.List(ctx, meta.KindUser)
	behind := func(user meta.Object) bool {
		have, want := d.state[user.Meta().Name], user.Meta()
		return have == nil || have.object.Metadata.UID != want.UID || have.object.Metadata.Generation != want.Generation
	}
	return err == nil && len(users) == len(d.state) && !slices.ContainsFunc(users, behind)
}

// mayLackDenial reports whether a manifest that is not loaded could restrict the principal.
func (s *set) mayLackDenial(principal string) bool {
	return s.gap != meta.ACLGapNone && (s.gap == meta.ACLGapUnknown || s.accounts.Get(principal) == nil)
}
