//go:build linux

package filestore

import (
	"slices"

	"kaas/meta"
)

// configIndex finds the KafkaConfig resources by their Kafka name. The zero value is empty.
type configIndex struct {
	byName map[resourceKey][]meta.Object
	counts map[meta.Kind]int
}

// replace takes the next version of any resource. Either may be nil.
func (c *configIndex) replace(before, next meta.Object) {
	if config, ok := before.(*meta.KafkaConfig); ok {
		key := resourceKey{config.Kind, config.KafkaName()}
		c.counts[key.Kind]--
		c.byName[key] = slices.DeleteFunc(c.byName[key], func(other meta.Object) bool { return other == before })
		if len(c.byName[key]) == 0 {
			delete(c.byName, key)
		}
	}
	if config, ok := next.(*meta.KafkaConfig); ok {
		if c.byName == nil {
			c.byName, c.counts = map[resourceKey][]meta.Object{}, map[meta.Kind]int{}
		}
		key := resourceKey{config.Kind, config.KafkaName()}
		c.counts[key.Kind]++
		c.byName[key] = append(c.byName[key], next)
	}
}

// ConfigFor implements meta.ConfigFinder.
func (c *catalog) ConfigFor(kind meta.Kind, name string) (_ *meta.KafkaConfig, ofKind int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	config := meta.ConfigFor(c.configs.byName[resourceKey{kind, name}], name)
	if config != nil {
		config = config.Copy()
	}
	return config, c.configs.counts[kind]
}
