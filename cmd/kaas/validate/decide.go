package validate

import (
	"errors"
	"fmt"
	"strings"

	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/registry/manifests"
)

// verdict is what the rules say of a manifest that is new to a broker.
type verdict struct {
	rules.Accepted
	refusal *rules.Refusal
}

// decideAll judges each resource after those before it, so that the later of two conflicting ones is
// refused. known may be nil.
func decideAll(known *config.Broker, resources []resource) []verdict {
	state := rules.NewState(meta.NewImage("", 0, 0, nil, nil))
	facts := rules.Facts{Config: known, Topics: state, Holder: state.Holder, Find: state.Find}
	for _, r := range resources {
		if r.object.ResourceKind() == meta.KindSecret {
			state.Add(r.object)
		}
	}
	verdicts := make([]verdict, len(resources))
	for i, r := range resources {
		v, change := &verdicts[i], rules.Change{After: r.object}
		if v.Accepted, v.refusal = rules.Decide(facts, change); v.refusal == nil {
			state.Take(change, v.Accepted)
		} else {
			state.Add(r.object) // it holds its name all the same
		}
	}
	return verdicts
}

// check reports each resource that would not become Ready.
func (c *checker) check(resources []resource) {
	var schemas []*meta.KafkaSchema
	for _, r := range resources {
		meta.ClearStatus(r.object)
		if schema, ok := r.object.(*meta.KafkaSchema); ok {
			schemas = append(schemas, schema)
		}
	}
	_, circular := manifests.Ordered(schemas)
	for i, v := range decideAll(c.config(), resources) {
		r := resources[i]
		if schema, ok := r.object.(*meta.KafkaSchema); ok && v.refusal == nil {
			c.checkSchemaText(r, schema, circular[schema])
		}
		if v.refusal != nil {
			c.addRefusal(r, v.refusal)
		}
		for _, flaw := range v.Flaws {
			c.addRefusal(r, flaw)
		}
		if !c.refused[r.place()] { // otherwise the message covers the note's fields
			c.addNote(r)
		}
	}
}

// config returns nil unless the broker's configuration is known.
func (c *checker) config() *config.Broker {
	if len(c.configs) != 1 {
		return nil
	}
	return c.configs[0]
}

// addRefusal only warns of what a broker may see otherwise.
func (c *checker) addRefusal(r resource, refusal *rules.Refusal) {
	_, ofBound := errors.AsType[config.BoundError](refusal)
	switch {
	case refusal.Rule == rules.SecretNotFound && c.isSet: // the broker may have it, and otherwise says so
	case refusal.Rule == rules.SecretNotFound, refusal.Rule == rules.UnmatchedACLHost:
		c.addReason(r, severityWarning, refusal.Error(), refusal.Reason())
	case ofBound && c.isSet && c.config() == nil:
		c.addReason(r, severityWarning, refusal.Error()+", unless the broker has other limits", refusal.Reason())
	default:
		c.addReason(r, severityError, refusal.Error(), refusal.Reason())
	}
}

func (c *checker) addReason(r resource, severity, message, reason string) {
	c.add(r.file, r.locate(message), severity, fmt.Sprintf("%s: %s (%s)", nameOf(r.object), message, reason))
	if severity == severityError {
		c.refused[r.place()] = true
	}
}

// addNote reports what has no effect in a manifest.
func (c *checker) addNote(r resource) {
	if r.note == "" {
		return
	}
	severity := severityWarning
	if strings.Contains(r.note, "unknown field") { // the broker only logs it, but kubectl apply refuses it
		severity = severityError
	}
	c.add(r.file, r.locate(strings.TrimPrefix(r.note, nameOf(r.object))), severity, r.note)
}
