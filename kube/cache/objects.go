package cache

import (
	"errors"
	"slices"
	"strings"

	"kaas/meta"
)

// This file caches every kind but topics.

// change sets or removes one entry.
type change struct {
	key
	entry
}

type configResource interface{ ConfigStatus() *meta.ConfigStatus }

func compareNames(a, b meta.Object) int { return strings.Compare(a.Meta().Name, b.Meta().Name) }

func sameVersion(a, b meta.Object) bool {
	x, y := a.Meta(), b.Meta()
	return x.UID == y.UID && x.ResourceVersion == y.ResourceVersion && x.Generation == y.Generation
}

// confineObjects applies today's prefixes to what the file has, for a start without the API server.
// +checklocks:c.writeMu
func (c *Cache) confineObjects() {
	for k, e := range c.file.entries {
		if k.Kind == meta.KindTopic || c.options.Prefixes.Check(e.object) == nil {
			continue
		}
		confined := entry{object: e.object.Clone()}
		if c.options.Prefixes.Confine(confined.object) != nil {
			confined = entry{}
		}
		c.file.set(k, confined)
	}
}

// mayDiffer reports whether one version of a user may have been decoded in two ways. Other prefixes
// take other ACLs from it, and a file of v0.6.0 lacks the CN= of a watched namespace's certificate.
func mayDiffer(saved, now meta.Object) bool {
	user, ok := saved.(*meta.KafkaUser)
	return ok && (len(user.Spec.Unresolved) > 0 || user.KafkaName() != now.(*meta.KafkaUser).KafkaName())
}

// +checklocks:c.writeMu
func (c *Cache) syncObjects(kind meta.Kind, objects []meta.Object, unseen map[string]error) {
	var events []meta.Event
	listed := make(map[string]meta.Object, len(objects))
	for _, object := range objects {
		listed[object.Meta().Name] = object
		events = append(events, meta.Event{Type: meta.Modified, Object: object})
	}
	var missing []meta.Object
	for k, e := range c.file.entries {
		if k.Kind != kind || k.Gone {
			continue
		}
		now, whyUnseen := listed[k.Name], unseen[e.object.Meta().Namespace]
		if errors.Is(whyUnseen, meta.ErrForbidden) {
			continue
		}
		if now == nil {
			events = append(events, meta.Event{Type: meta.Deleted, Object: e.object})
		}
		if ready := meta.ReadyCondition(e.object); whyUnseen != nil && (ready == nil || ready.Status != "True") {
			continue // it is left out of the list, and not lost
		}
		if was := e.object.Meta(); now == nil || now.Meta().UID != was.UID || now.Meta().Generation < was.Generation {
			missing = append(missing, e.object)
		}
	}
	if len(missing) > 0 && c.options.SaveMissing != nil {
		slices.SortFunc(missing, compareNames)
		c.options.SaveMissing(kind, missing)
	}
	c.changeObjects(kind, events, func(string) cause { return causeMissing })
}

// applyObjects takes the deletion of these survivors for a loss.
// +checklocks:c.writeMu
func (c *Cache) applyObjects(kind meta.Kind, events []meta.Event, survivors map[string]bool) {
	tornDown := c.topics.tornDown
	c.changeObjects(kind, events, func(name string) cause {
		if tornDown || survivors[name] {
			return causeMissing
		}
		return causeRemoved
	})
}

// +checklocks:c.writeMu
func (c *Cache) changeObjects(kind meta.Kind, events []meta.Event, why func(name string) cause) {
	var changes []change
	for _, event := range events {
		if event.Object == nil {
			continue
		}
		for _, next := range c.objectChanges(kind, event, why(event.Object.Meta().Name)) {
			c.file.set(next.key, next.entry)
			changes = append(changes, next)
		}
	}
	if len(changes) == 0 {
		return
	}
	_ = c.flush() // logged and retried; a full volume must not keep a user from being revoked
	c.publish(kind, changes)
	if kind == meta.KindBrokerConfig {
		c.options.DefaultsChanged()
	}
}

// +checklocks:c.writeMu
func (c *Cache) objectChanges(kind meta.Kind, event meta.Event, why cause) []change {
	k := key{Kind: kind, Name: event.Object.Meta().Name}
	goneKey := key{Kind: kind, Name: k.Name, Gone: true}
	old := c.file.entries[k].object
	if event.Type == meta.Deleted {
		if config, ok := old.(*meta.KafkaBrokerConfig); ok && c.applies(config) && len(config.Status.Config) > 0 {
			return []change{{key: k}, {goneKey, entry{old, why, c.options.Clock()}}}
		}
		return []change{{key: k}}
	}
	if old != nil && sameVersion(old, event.Object) && !mayDiffer(old, event.Object) || c.keepsDefaults(event.Object) {
		return nil
	}
	if config, ok := event.Object.(*meta.KafkaBrokerConfig); ok && len(config.LiteralPasswords()) > 0 {
		// The broker acts on the status. A password in the spec must not reach its volume.
		for _, key := range config.LiteralPasswords() {
			delete(config.Spec.Config, key)
		}
		delete(config.Metadata.Annotations, "kubectl.kubernetes.io/last-applied-configuration")
	}
	changes := []change{{k, entry{object: event.Object}}}
	config, ok := event.Object.(configResource)
	switch {
	case !ok:
	case config.ConfigStatus().ObservedGeneration == 0 && old != nil:
		// The status was lost. What was in effect stays until the operator has written a new one.
		config.ConfigStatus().Config = old.(configResource).ConfigStatus().Config
	case config.ConfigStatus().ObservedGeneration > 0 && c.file.entries[goneKey].object != nil:
		changes = append(changes, change{key: goneKey})
	}
	return changes
}

// publish shows changes to readers.
func (c *Cache) publish(kind meta.Kind, changes []change) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, next := range changes {
		switch {
		case !next.Gone:
			c.views[kind].set(next.Name, next.object)
		case next.object == nil:
			delete(c.gone, next.key)
		default:
			c.gone[next.key] = next.entry
		}
	}
	c.applyConfigs(kind)
}

// applyConfigs runs under the lock, so that MayClean never reports a configuration as current before
// the broker has it.
// +checklocks:c.mu
func (c *Cache) applyConfigs(kind meta.Kind) {
	if _, isConfig := meta.NewObject(kind).(configResource); !isConfig {
		return
	}
	objects := c.views[kind].sorted()
	c.options.ApplyConfigs(kind, objects)
	if kind == meta.KindBrokerConfig {
		c.defaultsPending = slices.ContainsFunc(objects, func(object meta.Object) bool {
			config := object.(*meta.KafkaBrokerConfig)
			return c.applies(config) && config.Status.ObservedGeneration < config.Metadata.Generation
		})
	}
}

func (c *Cache) applies(config *meta.KafkaBrokerConfig) bool {
	return config.For(nil) || config.For(&c.options.NodeID)
}

// +checklocks:c.writeMu
func (c *Cache) expectStandaloneConfigs() {
	if c.options.StandaloneConfigs == nil {
		return
	}
	configs, err := c.options.StandaloneConfigs()
	if err != nil {
		c.logger.Warn("cannot tell whether the volume had a KafkaBrokerConfig in standalone mode", "error", err)
	}
	for _, config := range configs {
		if c.applies(config) {
			c.file.set(key{meta.KindBrokerConfig, config.Metadata.Name, true}, entry{config, causeRemoved, c.options.Clock()})
		}
	}
}

// MissingBrokerConfigs implements meta.History.
func (c *Cache) MissingBrokerConfigs() (missing []meta.MissingBrokerConfig) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for k, e := range c.gone {
		if config, ok := e.object.(*meta.KafkaBrokerConfig); ok {
			missing = append(missing, meta.MissingBrokerConfig{Source: string(k.Kind) + " " + k.Name, Config: config.Copy().Status.Config, Since: e.at, Lost: e.cause == causeMissing})
		}
	}
	slices.SortFunc(missing, func(a, b meta.MissingBrokerConfig) int { return strings.Compare(a.Source, b.Source) })
	return missing
}
