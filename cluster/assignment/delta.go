package assignment

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"kaas/internal/limits"
	"kaas/meta"
)

// delta is the difference between two states. A snapshot is the delta from an empty state.
type delta struct {
	Version int64 `json:"version"`
	scalars
	Volumes             map[string]string `json:"volumes,omitzero"` // nil: unchanged
	Incarnations        []*Incarnation    `json:"incarnations,omitempty"`
	RemovedIncarnations []IncarnationID   `json:"removedIncarnations,omitempty"`
	Topics              []topicDelta      `json:"topics,omitempty"`
	RemovedTopics       []meta.UUID       `json:"removedTopics,omitempty"`
}

// scalars are in every delta.
type scalars struct {
	ClusterID       string        `json:"clusterId"`
	Controller      int32         `json:"controller"`
	ControllerEpoch int32         `json:"controllerEpoch"`
	NextIncarnation IncarnationID `json:"nextIncarnation"`
	NextProducerID  int64         `json:"nextProducerId"`
	Standalone      IncarnationID `json:"standalone,omitempty"`
}

func scalarsOf(s *State) scalars {
	return scalars{s.ClusterID, s.Controller, s.ControllerEpoch, s.NextIncarnation, s.NextProducerID, s.Standalone}
}

// topicDelta is a new or changed topic.
type topicDelta struct {
	ID       meta.UUID  `json:"id"`
	Name     string     `json:"name"`
	Phase    TopicPhase `json:"phase"`
	Removal  *Removal   `json:"removal,omitempty"`
	Restored *Resource  `json:"restored,omitempty"`
	Count    int        `json:"count"`
	// Changed holds the new and changed partitions; see appendPartition.
	Changed []byte `json:"changed,omitempty"`
	// Volumes are the names that Changed refers to.
	Volumes []string `json:"volumes,omitempty"`
}

// diff returns nil if the states differ in nothing but their version.
func diff(base, next *State) *delta {
	d := &delta{Version: next.Version, scalars: scalarsOf(next)}
	if !maps.Equal(base.Volumes, next.Volumes) {
		d.Volumes = map[string]string{}
		maps.Copy(d.Volumes, next.Volumes)
	}
	for id, incarnation := range next.Incarnations {
		if old := base.Incarnations[id]; old != incarnation && !reflect.DeepEqual(old, incarnation) {
			d.Incarnations = append(d.Incarnations, incarnation)
		}
	}
	for id := range base.Incarnations {
		if next.Incarnations[id] == nil {
			d.RemovedIncarnations = append(d.RemovedIncarnations, id)
		}
	}
	for id := range ChangedTopics(base, next) {
		if topic := next.Topics[id]; topic == nil {
			d.RemovedTopics = append(d.RemovedTopics, id)
		} else if t, changed := diffTopic(base.Topics[id], topic); changed {
			d.Topics = append(d.Topics, t)
		}
	}
	if d.scalars == scalarsOf(base) && d.Volumes == nil &&
		len(d.Incarnations)+len(d.RemovedIncarnations)+len(d.Topics)+len(d.RemovedTopics) == 0 {
		return nil
	}
	slices.SortFunc(d.Incarnations, func(a, b *Incarnation) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(d.Topics, func(a, b topicDelta) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	return d
}

func diffTopic(old, topic *Topic) (t topicDelta, changed bool) {
	t = topicDelta{ID: topic.ID, Name: topic.Name, Phase: topic.Phase, Removal: topic.Removal, Restored: topic.Restored, Count: len(topic.Partitions)}
	for index, p := range topic.Partitions {
		if old == nil || index >= len(old.Partitions) || old.Partitions[index] != p {
			t.appendPartition(index, p)
		}
	}
	return t, old == nil || len(t.Changed) > 0 || old.Name != t.Name || old.Phase != t.Phase || len(old.Partitions) != t.Count ||
		!reflect.DeepEqual(old.Removal, t.Removal) || !reflect.DeepEqual(old.Restored, t.Restored)
}

// apply changes c. It writes to no topic or incarnation that c has already.
func (d *delta) apply(c *Change) error {
	c.Version, c.ClusterID, c.Controller, c.ControllerEpoch = d.Version, d.ClusterID, d.Controller, d.ControllerEpoch
	c.NextIncarnation, c.NextProducerID, c.Standalone = d.NextIncarnation, d.NextProducerID, d.Standalone
	if d.Volumes != nil {
		c.Volumes = d.Volumes
	}
	for _, incarnation := range d.Incarnations {
		if incarnation == nil {
			return errors.New("an incarnation is null")
		}
		c.Incarnations[incarnation.ID] = incarnation
	}
	for _, id := range d.RemovedIncarnations {
		c.RemoveIncarnation(id)
	}
	for _, t := range d.Topics {
		if t.Count < 0 || t.Count > limits.AssignmentTopicPartitions {
			return fmt.Errorf("topic %q has %d partitions; the limit is %d", t.Name, t.Count, limits.AssignmentTopicPartitions)
		}
		topic := &Topic{ID: t.ID, Name: t.Name, Phase: t.Phase, Removal: t.Removal, Restored: t.Restored}
		if t.Count > 0 {
			topic.Partitions = make([]Partition, t.Count)
		}
		if old := c.Topics[t.ID]; old != nil {
			copy(topic.Partitions, old.Partitions)
		}
		if err := t.readPartitions(topic.Partitions); err != nil {
			return err
		}
		c.PutTopic(topic)
	}
	for _, id := range d.RemovedTopics {
		c.RemoveTopic(id)
	}
	return nil
}

// share makes next point to the topics and incarnations of base that it has unchanged.
func share(base, next *State) {
	for id, incarnation := range next.Incarnations {
		if old := base.Incarnations[id]; old != incarnation && reflect.DeepEqual(old, incarnation) {
			next.Incarnations[id] = old
		}
	}
	for id := range ChangedTopics(base, next) {
		if old, topic := base.Topics[id], next.Topics[id]; old != nil && topic != nil {
			if _, changed := diffTopic(old, topic); !changed {
				next.Topics[id] = old
			}
		}
	}
}

// edit calls change on a copy of base. It returns base itself if nothing has changed.
func edit(base *State, change func(*Change) error) (*State, error) {
	c := NewChange(base)
	if err := change(c); err != nil {
		return nil, err
	}
	return c.Result(), nil
}

// advance returns the state that a reader of the encoded delta gets.
func advance(base *State, encoded []byte) (*State, error) {
	c := NewChange(base)
	if err := applyEncoded(c, encoded); err != nil {
		return nil, err
	}
	share(base, c.State)
	return c.State, nil
}

func applyEncoded(c *Change, encoded []byte) error {
	var d delta
	if err := json.Unmarshal(encoded, &d); err != nil {
		return err
	}
	return d.apply(c)
}

// encodeSnapshot returns the delta that builds state from nothing.
func encodeSnapshot(state *State) ([]byte, error) { return json.Marshal(diff(&State{}, state)) }
