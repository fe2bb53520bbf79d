package loss

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"kaas/meta"
	"kaas/meta/config"
)

// settings are the keys of a resource that decide when records are deleted.
type settings struct {
	overrides map[string]string
	// suspended is set while a refused spec keeps retention and compaction off.
	suspended bool
}

type topic struct {
	resource *meta.KafkaTopic
	settings
}

// tiered reports whether the bucket may have records that the volume lacks.
func (t *topic) tiered() bool {
	value, set := t.overrides[keyTiered]
	return strings.EqualFold(value, "true") || set && t.suspended
}

// layer is the KafkaBrokerConfig that counts for one broker, or for all. It is zero if there is none.
type layer struct {
	resource *meta.KafkaBrokerConfig
	settings
}

func (l layer) equal(other layer) bool {
	return l.suspended == other.suspended && maps.Equal(l.overrides, other.overrides)
}

// allBrokers stands in the place of a broker's id. It is outside the range of spec.brokerId.
const allBrokers int64 = -1 << 32

// state is what a set of resources puts in force.
type state struct {
	topics map[string]*topic // by Kafka name
	layers map[int64]layer   // by broker id
	specs  map[resourceName]any
	static staticDefaults
}

type resourceName struct {
	kind meta.Kind
	name string
}

// readState reads the state that follows previous, which is nil for the first.
func readState(objects []meta.Object, previous *state) *state {
	s := &state{topics: map[string]*topic{}, layers: map[int64]layer{}, specs: map[resourceName]any{}}
	for _, object := range objects {
		switch resource := object.(type) {
		case *meta.KafkaTopic:
			s.addTopic(resource, previous)
		case *meta.KafkaBrokerConfig:
			s.addLayer(resource, previous)
		}
	}
	return s
}

// keepsSpec notes the spec of a resource, and reports whether its status still applies.
func (s *state) keepsSpec(object meta.Object, previous *state) bool {
	name := resourceName{object.ResourceKind(), object.Meta().Name}
	spec := meta.PartsOf(object).Spec
	if previous == nil {
		s.specs[name] = spec
		return true
	}
	return reflect.DeepEqual(previous.specs[name], spec)
}

func (s *state) addTopic(resource *meta.KafkaTopic, previous *state) {
	t := &topic{resource: resource}
	t.suspended = len(resource.Spec.Unresolved) > 0
	name := resource.KafkaName()
	kept := s.keepsSpec(resource, previous)
	ready := meta.ReadyCondition(resource)
	switch {
	case kept && !resource.Status.TopicID.IsZero():
		name = resource.ClaimedName()
		t.overrides = pick(resource.Status.Config, topicKeys)
	case kept && ready != nil && ready.Status == "False":
		return // it has never had a topic
	default:
		values, err := resource.ConfigOverrides()
		t.overrides = pick(values, topicKeys)
		if err != nil || !valid(t.overrides, config.TopicKey) {
			t.overrides = nil
			if previous != nil && previous.topics[name] != nil { // a refused spec changes nothing
				t.settings = previous.topics[name].settings
			}
		}
	}
	if rival := s.topics[name]; rival == nil || takesTopic(resource, rival.resource, name, previous) {
		s.topics[name] = t
	}
}

// takesTopic decides between two resources with one Kafka name. A topic stays with the one that has it.
func takesTopic(resource, rival *meta.KafkaTopic, name string, previous *state) bool {
	if previous != nil && previous.topics[name] != nil {
		switch previous.topics[name].resource.Metadata.Name {
		case resource.Metadata.Name:
			return true
		case rival.Metadata.Name:
			return false
		}
	}
	return older(resource, rival)
}

// older is meta.CompareAge for resources of which some are not created yet.
func older(a, b meta.Object) bool {
	newA, newB := a.Meta().CreationTimestamp.IsZero(), b.Meta().CreationTimestamp.IsZero()
	if newA != newB {
		return newB
	}
	return meta.CompareAge(a, b) < 0
}

func (s *state) addLayer(resource *meta.KafkaBrokerConfig, previous *state) {
	id := allBrokers
	if resource.Spec.BrokerID != nil {
		id = int64(*resource.Spec.BrokerID)
	}
	var old layer
	if previous != nil {
		old = previous.layers[id]
	}
	l := layer{resource: resource}
	l.suspended = len(resource.Spec.Unresolved) > 0
	kept := s.keepsSpec(resource, previous)
	ready := meta.ReadyCondition(resource)
	if kept && (ready != nil || len(resource.Status.Config) > 0) {
		l.overrides = pick(resource.Status.Config, dynamicKeys)
		// The broker pauses cleanup for a resource with such keys that has never been accepted.
		if len(resource.Status.Config) == 0 && ready.Status == "False" && ready.Reason == "InvalidConfig" {
			l.suspended = slices.ContainsFunc(slices.Collect(maps.Keys(resource.Spec.Config)), meta.IsCleanupKey)
		}
	} else {
		values, err := resource.ConfigValues()
		l.overrides = pick(values, dynamicKeys)
		if err != nil || !valid(l.overrides, config.BrokerKey) {
			l.settings = old.settings
		}
	}
	holds := func(c *meta.KafkaBrokerConfig) bool {
		return old.resource != nil && old.resource.Metadata.Name == c.Metadata.Name
	}
	rival := s.layers[id].resource
	if rival == nil || holds(resource) || !holds(rival) && older(resource, rival) {
		s.layers[id] = l
	}
}

// pick returns the values of some keys. The others are left out so that a key which only a newer
// broker knows cannot make a spec look refused.
func pick(values map[string]string, keys []string) map[string]string {
	picked := map[string]string{}
	for _, key := range keys {
		if value, set := values[key]; set {
			picked[key] = strings.TrimSpace(value)
		}
	}
	return picked
}

func valid(values map[string]string, lookUp func(name string) *config.Key) bool {
	for key, value := range values {
		if lookUp(key).Validate(value) != nil {
			return false
		}
	}
	return true
}

// brokerView is the configuration of one broker in one state.
type brokerView struct {
	own, all layer
	static   settings
	config   *config.Broker
	// unknown has the topic keys whose default the caller could not read, and no layer sets.
	unknown map[string]bool
}

// brokerChange is one broker in both states.
type brokerChange struct {
	was, now brokerView
	differs  bool
}

// compareBrokers returns each broker that has a KafkaBrokerConfig of its own in either state, and
// one that stands for the rest. Any of them can come to lead any partition.
func compareBrokers(was, now *state) (changes []brokerChange) {
	ids := map[int64]bool{}
	for _, s := range []*state{was, now} {
		for id := range s.layers {
			ids[id] = true
		}
	}
	ids[allBrokers] = len(was.static.brokers) == 0 ||
		slices.ContainsFunc(was.static.brokers, func(id int64) bool { return !ids[id] })
	for id, exists := range ids {
		if exists {
			change := brokerChange{was: was.view(id), now: now.view(id)}
			ignoreLastingPause(&change.was.own, &change.now.own)
			ignoreLastingPause(&change.was.all, &change.now.all)
			change.differs = !change.was.own.equal(change.now.own) || !change.was.all.equal(change.now.all) ||
				!maps.Equal(change.was.static.overrides, change.now.static.overrides)
			changes = append(changes, change)
		}
	}
	return changes
}

// ignoreLastingPause has a limit judged although cleanup is paused in both states. It applies later.
func ignoreLastingPause(was, now *layer) {
	if was.suspended && now.suspended {
		was.suspended, now.suspended = false, false
	}
}

func (s *state) view(id int64) brokerView {
	v := brokerView{all: s.layers[allBrokers], config: s.static.config.Clone(), unknown: map[string]bool{}}
	v.static.overrides = DefaultsOf(s.static.config)
	if id != allBrokers {
		v.own = s.layers[id]
	}
	err := v.config.SetDynamic(v.all.overrides, v.own.overrides)
	for _, key := range inheritedKeys {
		_, own := v.own.overrides[dynamicKey(key)]
		_, all := v.all.overrides[dynamicKey(key)]
		if own || all {
			v.unknown[key] = err != nil
		} else {
			v.unknown[key] = s.static.unknown[key]
		}
	}
	return v
}
