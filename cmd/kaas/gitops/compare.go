package gitops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"kaas/auth"
	"kaas/cmd/kaas/gitops/loss"
	"kaas/cmd/kaas/validate"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/config"
)

// DiffOffline compares a directory with an older one. Without an error, the plan could be applied.
func DiffOffline(ctx context.Context, set, old *validate.Set, options Options) (*Plan, error) {
	var before []meta.Object
	for _, m := range old.Manifests {
		before = append(before, merged(m.Object, nil, ""))
	}
	options.Set = "" // a directory does not tell who owns its resources
	p := newPlan(options)
	orphans := p.compare(set.Manifests, before, fieldsOf)
	if isComplete(set) {
		p.prune(orphans)
	}
	p.sortChanges()
	p.addEffects()
	// A directory without a server.properties says nothing about the brokers' defaults.
	oldDefaults := loss.DefaultsOf(cmp.Or(old.Config, set.Config))
	defaults := loss.DefaultsOf(cmp.Or(set.Config, old.Config))
	p.Losses = append(p.Losses, loss.FindWithDefaults(p.before, p.after(p.Changes), oldDefaults, defaults)...)
	for _, c := range slices.Concat(p.Changes, p.kept) {
		if c.renamed && c.Kind == meta.KindTopic {
			p.note("%v has another metadata.name; kaas apply keeps the topic, but kubectl and Argo CD would replace it", c.Name)
		}
	}
	err := set.CheckAgainst(ctx, old)
	p.Findings = append(p.Findings, set.Result().Findings...)
	for _, f := range old.Unread() {
		f.Message = "the plan may lack a loss, which only --allow-data-loss accepts: " + f.Message
		if options.AllowDataLoss {
			f.Severity = "warning"
		}
		p.Findings = append(p.Findings, f)
	}
	return p, p.finish(cmp.Or(err, p.blocker()))
}

// isComplete reports whether a resource without a manifest has none for certain.
func isComplete(set *validate.Set) bool {
	return len(set.Manifests) > 0 && len(set.Unread()) == 0
}

// withoutState drops what a manifest has from the broker that it was copied from.
func withoutState(manifest meta.Object) meta.Object {
	object := manifest.Clone()
	meta.ClearStatus(object)
	m := object.Meta()
	*m = meta.ObjectMeta{Name: m.Name, Namespace: m.Namespace, Labels: m.Labels, Annotations: m.Annotations}
	return object
}

// merged returns what a broker would store for a manifest. stored may be nil.
func merged(manifest, stored meta.Object, set string) meta.Object {
	object := withoutState(manifest)
	if err := new(rules.Facts).Merge(object, stored, set); err != nil {
		return withoutState(manifest) // the broker refuses it, and says why
	}
	return object
}

// nameOf returns what a resource stands for. Its metadata.name is only its place in the store.
func nameOf(object meta.Object) Name {
	name := meta.ClaimedName(object)
	if o, ok := object.(*meta.KafkaBrokerConfig); ok {
		name = meta.NewKafkaBrokerConfig(o.Spec.BrokerID).Metadata.Name
	}
	return Name{object.ResourceKind(), name}
}

func storeNameOf(object meta.Object) Name { return Name{object.ResourceKind(), object.Meta().Name} }

// holders returns, for each name, the resource that is in force.
func holders(objects []meta.Object) map[Name]meta.Object {
	isServed := func(object meta.Object) bool {
		topic, ok := object.(*meta.KafkaTopic)
		return ok && !topic.Status.TopicID.IsZero()
	}
	byName := make(map[Name]meta.Object, len(objects))
	for _, object := range objects {
		name := nameOf(object)
		other := byName[name]
		switch {
		case other == nil:
			byName[name] = object
		case isServed(object) != isServed(other):
			if isServed(object) {
				byName[name] = object
			}
		case meta.CompareAge(object, other) < 0:
			byName[name] = object
		}
	}
	return byName
}

// compare adds a change for each manifest that differs, and returns the resources without a manifest.
//
// A manifest belongs to the resource with its name in Kafka, whatever their metadata.name. Otherwise a
// renamed manifest would prune its topic and create an empty one.
func (p *Plan) compare(manifests []validate.Manifest, running []meta.Object, read func(meta.Object) fields) (orphans []meta.Object) {
	p.before = running
	byName := holders(running)
	byStoreName := make(map[Name]meta.Object, len(running))
	for _, object := range running {
		byStoreName[storeNameOf(object)] = object
	}
	paired := make(map[meta.Object]bool, len(manifests))
	secrets := map[string]bool{}
	changes := make([]*Change, len(manifests))
	for i, m := range manifests {
		wanted := withoutState(m.Object)
		c := &Change{Action: Create, Name: nameOf(wanted), File: m.File, Line: m.Line, wanted: wanted, isImport: m.IsImport}
		c.running = byName[c.Name]
		paired[c.running] = true
		changes[i] = c
		if c.Kind == meta.KindSecret {
			secrets[c.Name.Name] = true
		}
	}
	for _, c := range changes {
		if other := byStoreName[storeNameOf(c.wanted)]; c.running == nil && other != nil {
			c.takeOver(other, paired[other])
			paired[other] = true
		}
		if c.running != nil {
			c.Action = Update
			c.adoptName(secrets)
		}
		p.compareWith(c, c.running, read)
		if c.Action == Update && len(c.Fields) == 0 {
			p.kept = append(p.kept, c)
		} else {
			p.Changes = append(p.Changes, c)
		}
	}
	p.Unchanged = len(p.kept)
	return slices.DeleteFunc(slices.Clone(running), func(object meta.Object) bool { return paired[object] })
}

// takeOver is for a manifest with the metadata.name of a resource that stands for something else.
func (c *Change) takeOver(other meta.Object, hasManifest bool) {
	if !hasManifest && c.Kind != meta.KindTopic {
		c.running = other
		return
	}
	c.Refused = fmt.Sprintf("the resource %s is that of %s; give this manifest another metadata.name",
		other.Meta().Name, nameOf(other))
	if !hasManifest {
		c.Refused = "a topic cannot be renamed: " + c.Refused
	}
}

// adoptName gives the manifest the metadata.name of its resource, and keeps what its own name meant.
func (c *Change) adoptName(secrets map[string]bool) {
	own, stored := c.wanted.Meta(), c.running.Meta()
	if own.Name == stored.Name {
		return
	}
	if user, ok := c.wanted.(*meta.KafkaUser); ok && user.Spec.Authentication["type"] == auth.TypeScramSHA512 {
		if secret, _, explicit := rules.PasswordSecret(user); !explicit && secrets[secret] {
			user.Spec.Authentication["password"] = map[string]any{"name": secret}
		}
	}
	c.renamed = true
	own.Name, own.Namespace = stored.Name, stored.Namespace
	if name := meta.PartsOf(c.wanted).KafkaName; name != nil {
		*name = c.Name.Name
	}
}

// compareWith sets the fields that differ, and the effects. old is nil for a new resource.
func (p *Plan) compareWith(c *Change, old meta.Object, read func(meta.Object) fields) {
	if topic, ok := old.(*meta.KafkaTopic); ok {
		p.prepareTopic(c, topic)
	}
	if c.isImport && old != nil { // several sets may have it, and each may give it another level
		same := old.Clone().(*meta.KafkaSchema)
		same.Spec.Compatibility = c.wanted.(*meta.KafkaSchema).Spec.Compatibility
		if !slices.ContainsFunc(changedFields(read(same), read(c.wanted)), isOfSchemaText) {
			return
		}
	}
	after := merged(c.wanted, old, p.options.Set)
	c.setFields(old, after, read)
	c.effects = rules.EffectsOf(rules.Change{Before: old, After: after})
}

func (p *Plan) prepareTopic(c *Change, old *meta.KafkaTopic) {
	spec := &c.wanted.(*meta.KafkaTopic).Spec
	// A manifest without a count leaves the topic the partitions that it has.
	if spec.Partitions == nil {
		spec.Partitions = partitionsOf(old)
		if old.Status.PartitionCount > 0 {
			spec.Partitions = &old.Status.PartitionCount
		}
	}
	keys := len(spec.Config)
	maps.DeleteFunc(spec.Config, rules.Promotes)
	if len(spec.Config) < keys && old.Status.Config[config.MirrorStateKey] == config.MirrorFollowing {
		p.note("%v stays a copy, although its manifest says promoted; only kaas mirror promote ends that", c.Name)
	}
}

// setFields compares a resource with the one that would be stored. old is nil for a new one.
func (c *Change) setFields(old, next meta.Object, read func(meta.Object) fields) {
	before, after := fields{}, read(next)
	if old != nil {
		before = read(old)
		before.set("name", old.KafkaName()) // it differs while the renaming of a topic is refused
		after.set("name", meta.ClaimedName(c.wanted))
		before.set("set", rules.SetOf(old))
		after.set("set", rules.SetOf(next))
	}
	if old != nil && rules.SetOf(next) != "" { // they end once the manifest has the same
		before.set("requested quotas", requestedQuotas(old))
		after.set("requested quotas", requestedQuotas(next))
	}
	_, overridden := next.Meta().Annotations[meta.QuotaOverrideAnnotation]
	maps.DeleteFunc(before, func(key fieldKey, _ fieldValue) bool {
		return !overridden && strings.HasPrefix(key.name, overriddenPrefix) // the manifest has the override's
	})
	c.Fields = changedFields(before, after)
}

func requestedQuotas(object meta.Object) string {
	annotations := object.Meta().Annotations
	return annotations[meta.QuotaOverrideAnnotation] + annotations[rules.RequestedKeysAnnotation]
}

func changedFields(before, after fields) (changes []FieldChange) {
	all := maps.Clone(before)
	maps.Copy(all, after)
	keys := slices.SortedFunc(maps.Keys(all), func(a, b fieldKey) int {
		return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.item, b.item))
	})
	for _, key := range keys {
		old, had := before[key]
		next, has := after[key]
		if had == has && old == next {
			continue
		}
		change := FieldChange{Field: key.name, Hidden: old.hidden || next.hidden}
		if had && !change.Hidden {
			change.Before = &old.text
		}
		if has && !change.Hidden {
			change.After = &next.text
		}
		changes = append(changes, change)
	}
	return changes
}

// prunable leaves out the resources that must stay without a manifest.
func (p *Plan) prunable(orphans []meta.Object) []meta.Object {
	return slices.DeleteFunc(orphans, func(object meta.Object) bool {
		mark := rules.PruneMark(object)
		if mark != "" {
			p.note("%v has no manifest, and stays: %s protects it from pruning", nameOf(object), mark)
		}
		return mark != "" || !rules.IsPrunable(object)
	})
}

func (p *Plan) prune(orphans []meta.Object) {
	for _, object := range p.prunable(orphans) {
		effects := rules.EffectsOf(rules.Change{Before: object})
		p.Changes = append(p.Changes, &Change{Action: Prune, Name: nameOf(object), running: object, effects: effects})
	}
}

func (p *Plan) sortChanges() {
	kinds := append(meta.AllKinds(), meta.KindSecret)
	slices.SortStableFunc(p.Changes, func(a, b *Change) int {
		byKind := cmp.Compare(slices.Index(kinds, a.Kind), slices.Index(kinds, b.Kind))
		return cmp.Or(byKind, cmp.Compare(a.Name.Name, b.Name.Name))
	})
}
