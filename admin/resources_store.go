package admin

import (
	"encoding/json"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/internal/parallel"
	"kaas/meta"
)

// parallelUpdates are in flight at a time. The file store makes a batch of the writes that wait.
const parallelUpdates = 16

// store writes the changes that have passed: the prunes as one batch, and the creations as another.
func (w *resourceWriter) store(changes []*resourceChange) {
	var prunes, updates, creations []*resourceChange
	trashWait, cancel := w.briefWait()
	defer cancel()
	for _, c := range changes {
		if c.failure != nil || c.unchanged {
			continue
		}
		if c.follows != nil && !c.follows.written {
			c.again = c.follows.again
			c.failure = fail(kerr.DuplicateResource, "%s %s still has its name in Kafka", c.Kind, c.follows.Name)
			continue
		}
		if c.trashed != nil {
			c.failure = w.askForRecords(trashWait, c)
		}
		if c.failure == nil && c.mutated > 0 && !c.charged {
			c.charged, c.failure = true, w.mutations.charge(int(c.mutated))
		}
		switch {
		case c.failure != nil:
		case c.Prune:
			prunes = append(prunes, c)
		case c.before != nil:
			updates = append(updates, c)
		default:
			creations = append(creations, c)
		}
	}
	w.callStore(func() {
		w.prune(prunes)
		w.update(updates)
		w.create(creations)
	})
}

func (w *resourceWriter) prune(changes []*resourceChange) {
	deletions := make([]meta.Deletion, len(changes))
	for i, c := range changes {
		metadata := c.before.Meta()
		deletions[i] = meta.Deletion{Kind: c.Kind, Name: c.Name, UID: metadata.UID, Version: metadata.ResourceVersion}
	}
	for i, err := range w.Resources.DeleteAll(w.stores, deletions) {
		c := changes[i]
		if w.noteWrite(c, nil, err); err == nil {
			w.Logger.Info("a request pruned a resource", "kind", string(c.Kind), "resource", c.Name, "set", w.call.Set, w.request.Caller())
		}
	}
}

func (w *resourceWriter) update(changes []*resourceChange) {
	stored := make([]meta.Object, len(changes))
	for i, err := range parallel.Map(len(changes), parallelUpdates, func(i int) (err error) {
		stored[i], err = w.Resources.Update(w.stores, changes[i].after)
		return err
	}) {
		w.noteWrite(changes[i], stored[i], err)
	}
}

func (w *resourceWriter) create(changes []*resourceChange) {
	objects := make([]meta.Object, len(changes))
	for i, c := range changes {
		objects[i] = c.after
	}
	for i, result := range w.Resources.CreateAll(w.stores, objects) {
		c := changes[i]
		if w.noteWrite(c, result.Object, result.Err); result.Err != nil || result.Object.Meta().Name == c.Name {
			continue
		}
		// Kubernetes has the name for something else. No later apply would find the resource under
		// the name that the store has chosen instead.
		c.written, c.failure = false, fail(kerr.DuplicateResource,
			"a %s of this name belongs to another cluster or waits for a finalizer; choose another metadata.name", c.Kind)
		result.Object.Meta().ResourceVersion = ""
		if err := w.Resources.DeleteUnchanged(w.stores, result.Object); err != nil {
			c.failure.message += ", and delete " + result.Object.Meta().Name + ": " + err.Error()
		}
	}
}

// awaitEffects waits a moment for what a status does not show: that this broker serves the topics,
// has the pruned ones in the trash, and has the users' ACLs in force.
func (w *resourceWriter) awaitEffects(changes []*resourceChange) {
	ctx, cancel := w.briefWait()
	defer cancel()
	for _, c := range changes {
		if !c.written || ctx.Err() != nil {
			continue
		}
		switch o := c.effect().(type) {
		case *meta.KafkaUser:
			w.pool.Park(func() { _ = w.Users.Await(ctx, o) }) // a change that is only slow is accepted
		case *meta.KafkaTopic:
			if c.Prune {
				if standsFor(o, o.ClaimedName()) {
					w.awaitTrash(ctx, o.ClaimedName())
				}
				continue
			}
			overrides, _ := o.ConfigOverrides() // they were checked
			w.await(ctx, func(image *meta.Image) bool {
				topic := image.Topic(o.ClaimedName())
				return topic != nil && len(topic.Partitions) >= int(c.partitions) && maps.Equal(topic.Config, overrides) &&
					w.placement().hasLeaders(topic, 0)
			})
		}
	}
}

// effect returns the resource that a written change has stored or removed.
func (c *resourceChange) effect() meta.Object {
	if !c.Prune {
		return c.stored
	}
	gone := c.before.Clone()
	gone.Meta().Generation = math.MaxInt64 // see removeUser
	return gone
}

// audit logs a change, or an attempt at one.
func (w *resourceWriter) audit(c *resourceChange) {
	if w.Audit == nil || c.unchanged && c.failure == nil {
		return
	}
	change := map[string]any{"kind": string(c.Kind), "name": c.Name, "set": w.call.Set, "action": c.action()}
	log, result := w.Audit.Change, "NONE"
	if c.failure != nil {
		result = c.failure.code.Message
	} else {
		c.describe(change)
	}
	if w.call.DryRun {
		change["validateOnly"] = true
	}
	if !c.written && result != kerr.RequestTimedOut.Message { // a write that timed out may have been made
		log = w.Audit.RefusedChange
	}
	session := w.request.Session
	log(session.Principal, session.RemoteHost, session.Listener, "WriteResources", change, result)
}

func (c *resourceChange) action() string {
	switch {
	case c.Prune:
		return "prune"
	case c.trashed != nil:
		return "restore"
	case c.ResourceVersion == "":
		return "create"
	}
	return "update"
}

// describe adds what an accepted change says. It leaves out the text of a schema, and the values of
// a broker's keys, because a URL may hold a password.
func (c *resourceChange) describe(change map[string]any) {
	if c.Prune {
		change["kafkaName"] = claimOf(c.before)
		return
	}
	change["kafkaName"] = claimOf(c.after)
	shown := withoutSecrets(c.after)
	switch o := shown.(type) {
	case *meta.Secret:
		return
	case *meta.KafkaSchema:
		o.Spec.Schema = ""
	case *meta.KafkaBrokerConfig:
		have, want := valuesOf(c.before), valuesOf(c.after)
		change["changedKeys"] = slices.Sorted(maps.Keys(valueChange(have, want)))
		return
	}
	spec, _ := json.Marshal(meta.PartsOf(shown).Spec) // it was decoded from JSON
	change["spec"] = string(spec)
}
