package manifests

import (
	"maps"
	"slices"
	"sync/atomic"

	"kaas/meta"
	"kaas/registry"
	"kaas/registry/state"
)

// Subjects says which subjects have a KafkaSchema. The zero value has none.
type Subjects struct {
	plan atomic.Pointer[plan]
}

// OwnerOf returns the KafkaSchema that has the subject. It takes no lock.
func (s *Subjects) OwnerOf(subject string) registry.Owner {
	p := s.plan.Load()
	if p == nil || p.holderOf(subject) == nil {
		return registry.Owner{}
	}
	holder := p.holderOf(subject)
	return registry.Owner{
		Name: holder.Metadata.Name, Compatibility: holder.Spec.Compatibility, Policy: holder.Spec.CompatibilityPolicy,
		Version: VersionOf(holder),
	}
}

// VersionOf returns the version that the status of a resource reports for its subject, or 0.
func VersionOf(resource *meta.KafkaSchema) int32 {
	if resource.Status.Subject != resource.KafkaName() {
		return 0
	}
	return resource.Status.Version
}

// plan is the resources at one moment. It is immutable, and so are they.
type plan struct {
	// ordered has each resource after those that it refers to. If two manifests change together, the
	// one that follows the other's latest version then gets one new version, and not two.
	ordered []*meta.KafkaSchema
	// holders has the oldest resource of each subject.
	holders map[string]*meta.KafkaSchema
	// circular has the resources that are refused for their references.
	circular map[*meta.KafkaSchema]error
}

func newPlan(resources map[string]*meta.KafkaSchema) *plan {
	p := &plan{holders: make(map[string]*meta.KafkaSchema, len(resources))}
	// New resources get their ids in the order of their names.
	names := slices.Sorted(maps.Keys(resources))
	for _, name := range names {
		resource := resources[name]
		subject := state.Canonical(resource.KafkaName())
		if holder := p.holders[subject]; holder == nil || meta.CompareAge(resource, holder) < 0 {
			p.holders[subject] = resource
		}
	}
	visited := make(map[*meta.KafkaSchema]bool, len(resources))
	var visit func(*meta.KafkaSchema)
	visit = func(resource *meta.KafkaSchema) {
		if resource == nil || visited[resource] {
			return
		}
		visited[resource] = true
		for _, reference := range resource.Spec.References {
			visit(p.holderOf(referredSubject(resource.KafkaName(), reference.Subject)))
		}
		p.ordered = append(p.ordered, resource)
	}
	for _, name := range names {
		visit(resources[name])
	}
	p.circular = p.findCircles()
	return p
}

func (p *plan) holderOf(subject string) *meta.KafkaSchema { return p.holders[state.Canonical(subject)] }

// referredSubject is in the context of the referring subject, unless it names its own.
func referredSubject(from, to string) string { return state.Qualify(state.ContextOf(from), to) }
