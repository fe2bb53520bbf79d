package change

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"

	"kaas/internal/parallel"
	"kaas/kube/rules"
	"kaas/meta"
)

// parallelUpdates are in flight at a time. The file store makes a batch of the writes that wait.
const parallelUpdates = 16

// Phases is the number of values of Phase.
const Phases = 4

// Phase orders the writes of a call. Deletions free names, and users need their Secrets.
func Phase(kind meta.Kind, exists, stays bool) int {
	switch {
	case !stays:
		return 0
	case kind == meta.KindSecret:
		return 1
	case exists:
		return 2
	}
	return 3
}

// storeAll writes the edits that have passed.
func (c *call) storeAll(edits []*Edit) {
	var phases [Phases][]*Edit
	for _, e := range edits {
		if e.Err == nil && !e.Unchanged() {
			phase := Phase(e.Kind, e.Before != nil, e.After != nil)
			phases[phase] = append(phases[phase], e)
		}
	}
	trashWait, cancel := c.briefWait()
	defer cancel()
	for _, phase := range phases {
		var ready []*Edit
		for _, e := range phase {
			if e.follows != nil && !e.follows.Written {
				e.again = e.follows.again
				e.Err = fmt.Errorf("%s %s still has its name in Kafka: %w", e.Kind, e.follows.Name, meta.ErrAlreadyExists)
			} else if e.Trashed != nil {
				e.Err = c.askForRecords(trashWait, e)
			}
			if e.Err == nil && e.AddedPartitions != 0 && c.Charge != nil && !e.charged {
				e.charged, e.Err = true, c.Charge(int(max(e.AddedPartitions, -e.AddedPartitions)))
			}
			if e.Err == nil {
				ready = append(ready, e)
			}
		}
		if len(ready) > 0 {
			c.callStore(func() { c.Backend.write(c, ready) })
		}
	}
}

// writeBatch writes the deletions as one batch and the creations as another. Files then share the
// sync of their directory, and come into force together.
func (c *call) writeBatch(edits []*Edit, update func(*Edit) (meta.Object, error)) {
	var deletions, updates, creations []*Edit
	for _, e := range edits {
		switch {
		case e.After == nil:
			deletions = append(deletions, e)
		case e.Before == nil:
			creations = append(creations, e)
		default:
			updates = append(updates, e)
		}
	}
	if len(deletions) > 0 {
		c.deleteAll(deletions)
	}
	stored := make([]meta.Object, len(updates))
	for i, err := range parallel.Map(len(updates), parallelUpdates, func(i int) (err error) {
		stored[i], err = update(updates[i])
		return err
	}) {
		c.noteWrite(updates[i], stored[i], err)
	}
	if len(creations) > 0 {
		c.createAll(creations)
	}
}

// deleteAll names the version of a pruned resource, so that a topic goes to the trash, and that of a
// user, which somebody may have declared since it was read.
func (c *call) deleteAll(edits []*Edit) {
	deletions := make([]meta.Deletion, len(edits))
	for i, e := range edits {
		metadata := e.Before.Meta()
		deletions[i] = meta.Deletion{Kind: e.Kind, Name: metadata.Name, UID: metadata.UID}
		if c.Source == rules.Apply || e.Kind == meta.KindUser {
			deletions[i].Version = metadata.ResourceVersion
		}
	}
	for i, err := range c.store().DeleteAll(c.stores, deletions) {
		c.noteWrite(edits[i], nil, err)
	}
}

// ErrNameInUse says that Kubernetes has the name of a manifest for something else.
var ErrNameInUse = errors.New("a resource of this name belongs to another cluster or waits for a finalizer; choose another metadata.name")

func (c *call) createAll(edits []*Edit) {
	objects := make([]meta.Object, len(edits))
	for i, e := range edits {
		objects[i] = e.After
	}
	for i, result := range c.store().CreateAll(c.stores, objects) {
		e, err := edits[i], result.Err
		switch {
		case errors.Is(err, meta.ErrAlreadyExists) && e.Lookup == NewOrExisting:
			e.Before, e.Partitions = e.After, 1 // any count will do
			continue
		case err == nil && e.Lookup == ByResourceName && result.Object.Meta().Name != e.Name:
			// No later apply would find the resource under the name that the store has chosen instead.
			err, result.Object.Meta().ResourceVersion = ErrNameInUse, ""
			if failure := c.store().DeleteUnchanged(c.stores, result.Object); failure != nil {
				err = fmt.Errorf("%w, and delete %s: %s", err, result.Object.Meta().Name, failure.Error())
			}
		}
		c.noteWrite(e, result.Object, err)
	}
}

// noteWrite takes the store's answer.
func (c *call) noteWrite(e *Edit, stored meta.Object, err error) {
	if e.Err = err; err != nil {
		e.again = errors.Is(err, meta.ErrConflict) || errors.Is(err, meta.ErrNotFound) && e.Before != nil ||
			errors.Is(err, meta.ErrAlreadyExists) && e.Lookup != New
		return
	}
	e.Written = true
	switch before := e.Before; {
	case e.After != nil:
		e.After = stored
	case c.Source == rules.Apply:
		c.Logger.Info("a request pruned a resource", "kind", string(e.Kind), "resource", e.Name, "set", c.Set, c.request.Caller())
	case e.Kind == meta.KindTopic:
		id := before.(*meta.KafkaTopic).Status.TopicID
		c.Logger.Info("a request deleted a topic", "topic", e.Name, "topicId", id.String(), c.request.Caller())
	case e.Kind == meta.KindUser:
		c.Logger.Info("a request deleted a user", "user", e.Name, "resource", before.Meta().Name, c.request.Caller())
	}
}

// update sends a merge patch if the change is a usual one, which saves an API server a read.
func (c *call) update(e *Edit) (meta.Object, error) {
	patch := patchOf(e.Before, e.After, c.Backend.InKubernetes())
	if patch == nil {
		return c.store().Update(c.stores, e.After)
	}
	text, err := json.Marshal(patch)
	if err != nil {
		return nil, err
	}
	return c.store().Patch(c.stores, e.Kind, e.Before.Meta().Name, text)
}

// patchOf returns the JSON merge patch of a change of spec.config, spec.partitions and annotations,
// or nil if more changes. hasHidden says that the store may have annotations that it does not show.
func patchOf(before, after meta.Object, hasHidden bool) map[string]any {
	spec, rest := map[string]any{}, after.Clone()
	if config := SpecConfig(rest); config != nil {
		if patch := difference(*SpecConfig(before), *config); len(patch) > 0 {
			spec["config"] = patch
		}
		*config = *SpecConfig(before)
	}
	if topic := rules.As[*meta.KafkaTopic](rest); topic != nil {
		had := before.(*meta.KafkaTopic).Spec.Partitions
		if !reflect.DeepEqual(had, topic.Spec.Partitions) {
			spec["partitions"] = topic.Spec.Partitions
		}
		topic.Spec.Partitions = had
	}
	had, has := before.Meta(), after.Meta()
	restSpec := meta.PartsOf(rest).Spec
	if restSpec == nil || !reflect.DeepEqual(restSpec, meta.PartsOf(before).Spec) || !maps.Equal(had.Labels, has.Labels) {
		return nil
	}
	metadata := map[string]any{"resourceVersion": had.ResourceVersion}
	switch patch := difference(had.Annotations, has.Annotations); {
	case len(patch) == 0:
	case len(has.Annotations) == 0 && !hasHidden: // this leaves no empty mapping in a file
		metadata["annotations"] = nil
	default:
		metadata["annotations"] = patch
	}
	if len(spec) == 0 {
		return map[string]any{"metadata": metadata}
	}
	return map[string]any{"metadata": metadata, "spec": spec}
}

// difference is the merge patch between two mappings whose values are no mappings.
func difference[V any](from, to map[string]V) map[string]any {
	patch := map[string]any{}
	for key := range from {
		if _, stays := to[key]; !stays {
			patch[key] = nil
		}
	}
	for key, value := range to {
		if had, was := from[key]; !was || !reflect.DeepEqual(had, value) {
			patch[key] = value
		}
	}
	return patch
}
