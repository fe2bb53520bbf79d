package kube

import (
	"context"
	"log/slog"
	"maps"

	"kaas/kube/rules"
	"kaas/meta"
)

// ConfigOptions wires a ConfigReconciler.
type ConfigOptions struct {
	Kind   meta.Kind // KindGroupConfig, KindClientMetrics or KindQuota
	Store  meta.ResourceStore
	Logger *slog.Logger
	Facts  rules.Facts
	// Apply puts all in force; it is called before StartConfigs returns and after each
	// change, never concurrently. It owns its argument.
	Apply func(meta.NamedConfigs)
}

// ConfigReconciler puts the configs of groups, or those of client metrics, in force.
type ConfigReconciler struct {
	options ConfigOptions
	*follower
	configResources[*meta.KafkaConfig]

	byName map[string][]string // Kafka name → resource names that claim it
	// dirty are the Kafka names whose resources have changed, or whose status could not be written.
	dirty map[string]bool
	// relisted is set from a complete list to the next reconcile.
	relisted bool
	inForce  meta.NamedConfigs
	started  bool
}

// StartConfigs returns when what is in force has been applied once.
func StartConfigs(ctx context.Context, o ConfigOptions) (*ConfigReconciler, error) {
	r := &ConfigReconciler{options: o, configResources: newConfigResources[*meta.KafkaConfig](o.Store, o.Logger, o.Facts)}
	r.byName, r.dirty, r.inForce = map[string][]string{}, map[string]bool{}, meta.NamedConfigs{}
	var err error
	r.follower, err = startFollower(ctx, o.Store, o.Logger, o.Kind, r)
	return r, err
}

func (r *ConfigReconciler) forget() {
	for name := range r.byName {
		r.dirty[name] = true
	}
	clear(r.byName)
	r.configResources.forget()
	r.relisted = true
}

func (r *ConfigReconciler) note(event meta.Event) {
	c, ok := event.Object.(*meta.KafkaConfig)
	if !ok {
		return
	}
	resource := c.Metadata.Name
	if old := r.objects[resource]; old != nil {
		dropFrom(r.byName, old.KafkaName(), resource)
		r.dirty[old.KafkaName()] = true
		if event.Type == meta.Deleted || old.Metadata.UID != c.Metadata.UID {
			delete(r.accepted, old.Metadata.UID)
		}
	}
	if event.Type != meta.Deleted {
		r.byName[c.KafkaName()] = append(r.byName[c.KafkaName()], resource)
		r.dirty[c.KafkaName()] = true
	}
	r.configResources.note(event)
}

// reconcile decides what is in force for the dirty names, applies it and then says so in status: who
// reads the status finds it done.
func (r *ConfigReconciler) reconcile(ctx context.Context) (again bool) {
	if r.relisted {
		r.forgetAccepted()
	}
	r.again, r.relisted = false, false
	changed := !r.started
	statuses := make(map[string]meta.ConfigStatus, len(r.dirty))
	for name := range r.dirty {
		config := r.decide(name, statuses)
		changed = changed || !maps.Equal(config, r.inForce[name])
		if r.inForce[name] = config; len(config) == 0 {
			delete(r.inForce, name)
		}
	}
	if changed {
		r.options.Apply(maps.Clone(r.inForce))
		r.started = true
	}
	if r.write(ctx, statuses); !r.again {
		r.dirty = map[string]bool{}
	}
	return r.again
}

// decide adds the statuses of the resources that claim a name, and returns its config.
func (r *ConfigReconciler) decide(name string, statuses map[string]meta.ConfigStatus) map[string]string {
	var objects []meta.Object
	for _, resource := range r.byName[name] {
		objects = append(objects, r.objects[resource])
	}
	holder := meta.ConfigFor(objects, name)
	if holder == nil {
		return nil
	}
	for _, resource := range r.byName[name] {
		statuses[resource] = r.desired(r.objects[resource], holder)
	}
	return statuses[holder.Metadata.Name].Config
}
