package manifests

import (
	"fmt"

	"kaas/meta"
	"kaas/registry/state"
)

// Ordered returns resources with different names in the order in which a broker applies them: each
// after those that it refers to. circular has those that a broker refuses for their references.
func Ordered(resources []*meta.KafkaSchema) (_ []*meta.KafkaSchema, circular map[*meta.KafkaSchema]error) {
	byName := make(map[string]*meta.KafkaSchema, len(resources))
	for _, resource := range resources {
		byName[resource.Metadata.Name] = resource
	}
	p := newPlan(byName)
	return p.ordered, p.circular
}

// findCircles returns one resource of each circle of references to latest versions. In such a
// circle each new version would cause the next, without end.
func (p *plan) findCircles() map[*meta.KafkaSchema]error {
	circular := map[*meta.KafkaSchema]error{}
	// onPath is false for a resource whose visit has ended.
	onPath := make(map[*meta.KafkaSchema]bool, len(p.ordered))
	var visit func(*meta.KafkaSchema)
	visit = func(resource *meta.KafkaSchema) {
		if _, seen := onPath[resource]; seen {
			return
		}
		onPath[resource] = true
		for _, reference := range resource.Spec.References {
			subject := referredSubject(resource.KafkaName(), reference.Subject)
			target := p.holderOf(subject)
			if target == nil || reference.Version > 0 {
				continue
			}
			if onPath[target] {
				circular[resource] = fmt.Errorf("its reference to the latest version of %s leads back to it, "+
					"so each new version may cause another; give the reference a version", subject)
			}
			visit(target)
		}
		onPath[resource] = false
	}
	for _, resource := range p.ordered {
		visit(resource)
	}
	return circular
}

// Followers returns the resources that get a new version with one of a subject: those that refer to it
// without a version, directly or through each other.
func Followers(resources []*meta.KafkaSchema, subject string) (followers []*meta.KafkaSchema) {
	importers := map[string][]*meta.KafkaSchema{}
	for _, resource := range resources {
		for _, reference := range resource.Spec.References {
			if target := referredSubject(resource.KafkaName(), reference.Subject); reference.Version <= 0 {
				importers[target] = append(importers[target], resource)
			}
		}
	}
	seen := map[string]bool{state.Canonical(subject): true}
	for open := []string{state.Canonical(subject)}; len(open) > 0; open = open[1:] {
		for _, importer := range importers[open[0]] {
			if own := state.Canonical(importer.KafkaName()); !seen[own] {
				seen[own] = true
				open, followers = append(open, own), append(followers, importer)
			}
		}
	}
	return followers
}
