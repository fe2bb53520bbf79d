package gitops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"kaas/admin/resourceapi"
	"kaas/internal/clock"
	"kaas/meta"
)

const (
	firstPoll = 5 * time.Millisecond
	lastPoll  = 500 * time.Millisecond
	// settleTime is how long a resource may stay refused. It may not yet have seen its Secret or a
	// schema that it refers to.
	settleTime = 3 * time.Second
)

// Apply writes the directory's manifests, and returns when all of them are Ready. It calls planned
// with each plan before it writes any of it. The result has the changes of all plans, and is nil if
// the broker's resources could not be read.
func (r *Run) Apply(ctx context.Context, planned func(*Plan) error) (result *Plan, err error) {
	written := map[Name]bool{}
	for attempt := 1; ; attempt++ {
		var p *Plan
		p, err = r.Diff(ctx)
		if p == nil {
			break
		}
		result = p.following(result)
		err = errors.Join(err, planned(p))
		if err != nil {
			break
		}
		count := len(written)
		err = r.carryOut(ctx, p, written)
		if len(written) > count {
			attempt = 1
		}
		if !isStale(err) || !mayRepeat(ctx, attempt) {
			break
		}
	}
	switch {
	case result == nil:
		return nil, err
	case err != nil && len(written) == 0:
		err = fmt.Errorf("nothing was applied: %w", err)
	case err != nil:
		err = fmt.Errorf("applied in part, and the next apply continues: %w", err)
	}
	return result, result.finish(err)
}

// following returns the plan with what was written of an earlier one, which may be nil.
func (p *Plan) following(earlier *Plan) *Plan {
	if earlier == nil {
		return p
	}
	all := *p
	done, _ := split(earlier.Changes, func(c *Change) bool { return c.Written })
	all.Changes = append(append([]*Change{}, done...), p.Changes...)
	pending := map[Name]bool{}
	for _, c := range p.Changes {
		pending[c.Name] = true
	}
	for _, c := range done {
		if c.Action != Prune && !pending[c.Name] {
			all.Unchanged--
		}
	}
	all.Losses = slices.Clone(p.Losses)
	for _, l := range earlier.Losses {
		if !pending[Name{l.Kind, l.Name}] && !pending[Name{meta.KindTopic, l.Topic}] {
			all.Losses = append(all.Losses, l)
		}
	}
	all.sortChanges()
	return &all
}

// awaited is a resource that has to become Ready.
type awaited struct {
	*Change
	generation int64
	// ready is the condition at that generation, or nil.
	ready *meta.Condition
	found bool
}

func (r *Run) carryOut(ctx context.Context, p *Plan, written map[Name]bool) error {
	for _, step := range p.steps {
		pending, err := r.write(ctx, step, written)
		if err == nil {
			err = r.await(ctx, pending)
		}
		if err != nil {
			return err
		}
	}
	var pending []*awaited
	for _, c := range p.kept {
		// A new Secret or schema can change the condition of an unchanged resource.
		w := &awaited{Change: c, generation: c.running.Meta().Generation}
		dependent := len(p.Changes) > 0 && (c.Kind == meta.KindUser || c.Kind == meta.KindSchema)
		if !w.observe(c.running) || dependent {
			pending = append(pending, w)
		}
	}
	return r.await(ctx, pending)
}

func (r *Run) write(ctx context.Context, changes []*Change, written map[Name]bool) (pending []*awaited, _ error) {
	for len(changes) > 0 {
		results, err := r.sendSome(ctx, resourceapi.Write{Set: r.Set, TakeOver: r.TakeOver}, changes)
		if err != nil {
			return nil, err
		}
		var stale, refused error
		for i, result := range results {
			c := changes[i]
			if err := staleness(c, result); err != nil {
				stale = err
				continue
			}
			if result.Error != nil {
				c.Refused = refusalOf(result.Error)
				refused = fmt.Errorf("%v: %s", c.Name, c.Refused)
				continue
			}
			c.Written, written[c.Name] = true, true
			if c.Action != Prune && c.Kind != meta.KindSecret {
				pending = append(pending, &awaited{Change: c, generation: result.Generation})
			}
		}
		if refused != nil {
			return nil, refused
		}
		if stale != nil {
			// The next plan takes what was written for granted, so that has to be in force.
			return nil, cmp.Or(r.await(ctx, pending), stale)
		}
		changes = changes[len(results):]
	}
	return pending, nil
}

// observe reports whether the resource is Ready.
func (w *awaited) observe(object meta.Object) bool {
	w.found, w.ready = true, nil
	observed := meta.PartsOf(object).ObservedGeneration
	if observed == nil {
		return true // a Secret has no status
	}
	if *observed >= w.generation {
		w.ready = meta.ReadyCondition(object)
	}
	// A later step may write the resource again. After another writer's edit that must conflict.
	if w.Written && w.running != nil && object.Meta().Generation == w.generation {
		w.running.Meta().ResourceVersion = object.Meta().ResourceVersion
	}
	return w.ready != nil && w.ready.Status == "True"
}

func (w *awaited) isRefused() bool { return w.ready != nil && w.ready.Status == "False" }

func reasonOf(ready *meta.Condition) string {
	return fmt.Sprintf("%s (%s)", ready.Message, ready.Reason)
}

// await bounds the time in which no resource becomes Ready, so it suits any number of them.
func (r *Run) await(ctx context.Context, pending []*awaited) error {
	progressed, pause := time.Now(), firstPoll
	for len(pending) > 0 {
		left, err := r.poll(ctx, pending)
		if err != nil {
			return err
		}
		if len(left) < len(pending) {
			progressed = time.Now()
		}
		pending = left
		limit := r.Patience
		if !slices.ContainsFunc(pending, func(w *awaited) bool { return !w.isRefused() }) {
			limit = min(limit, settleTime)
		}
		switch {
		case len(pending) == 0:
		case time.Since(progressed) >= limit:
			return r.notReady(pending)
		case !clock.Sleep(ctx, pause):
			return ctx.Err()
		}
		pause = min(2*pause, lastPoll)
	}
	return nil
}

// poll returns the resources that are not Ready.
func (r *Run) poll(ctx context.Context, pending []*awaited) (left []*awaited, _ error) {
	byKind := map[meta.Kind][]*awaited{}
	for _, w := range pending {
		byKind[w.Kind] = append(byKind[w.Kind], w)
	}
	for _, kind := range slices.Sorted(maps.Keys(byKind)) {
		var names []string
		for _, w := range byKind[kind] {
			names = append(names, w.wanted.Meta().Name)
		}
		objects, err := r.Broker.Resources(ctx, kind, names...)
		if err == nil && len(objects) < len(names) { // a cluster may store a new resource under another name
			objects, err = r.Broker.Resources(ctx, kind)
		}
		if err != nil {
			return nil, err
		}
		byName := holders(objects)
		for _, w := range byKind[kind] {
			w.found, w.ready = false, nil
			if object := byName[w.Name]; object == nil || !w.observe(object) {
				left = append(left, w)
			}
		}
	}
	return left, nil
}

func (r *Run) notReady(pending []*awaited) error {
	const shown = 5
	var problems []error
	for _, w := range pending[:min(len(pending), shown)] {
		reason := fmt.Sprintf("it got no status within %v; check the broker or the operator, or raise --timeout", r.Patience)
		switch {
		case w.ready != nil:
			reason = reasonOf(w.ready)
		case !w.found:
			reason = "it is gone, or you may not describe it"
		}
		problems = append(problems, fmt.Errorf("%v is not Ready: %s", w.Name, reason))
	}
	if len(pending) > shown {
		problems = append(problems, fmt.Errorf("and %d more", len(pending)-shown))
	}
	return errors.Join(problems...)
}
