package console

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"kaas/registry/state"
)

// schemaPart is something beside its text that a schema's id stands for, such as one reference.
type schemaPart struct{ kind, name string }

// schemaChange has the values of a part in two versions.
type schemaChange struct {
	schemaPart
	before, after string
}

const propertyPart = "Property"

// otherChanges lists what differs beside the texts, sorted by kind and name.
func otherChanges(a, b *state.Schema) (changes []schemaChange) {
	before, after := partsOf(a), partsOf(b)
	all := maps.Clone(before)
	maps.Copy(all, after)
	for part := range all {
		change := schemaChange{part, before[part], after[part]}
		if change.before == change.after {
			continue
		}
		if part.kind == propertyPart && (isSensitive(a, part.name) || isSensitive(b, part.name)) {
			change.before = toneIf(change.before != "", "(hidden)")
			change.after = toneIf(change.after != "", "(hidden)")
		}
		change.before, change.after = cmp.Or(change.before, "(none)"), cmp.Or(change.after, "(none)")
		changes = append(changes, change)
	}
	oldOrders, newOrders := ordersOf(a), ordersOf(b)
	for list, old := range oldOrders {
		if now := newOrders[list]; isReordered(old, now) {
			changes = append(changes, schemaChange{schemaPart{"Order", list}, strings.Join(old, ", "), strings.Join(now, ", ")})
		}
	}
	slices.SortFunc(changes, func(x, y schemaChange) int {
		return cmp.Or(cmp.Compare(x.kind, y.kind), cmp.Compare(x.name, y.name))
	})
	return changes
}

func isSensitive(s *state.Schema, property string) bool {
	if s.Metadata == nil {
		return false
	}
	_, found := slices.BinarySearch(s.Metadata.Sensitive, property)
	return found
}

// partsOf has the empty string for a part that is absent.
func partsOf(s *state.Schema) map[schemaPart]string {
	parts := map[schemaPart]string{}
	for _, r := range s.References {
		parts[schemaPart{"Reference", r.Name}] = fmt.Sprintf("version %d of %s", r.Version, r.Subject)
	}
	if m := s.Metadata; m != nil {
		for name, value := range m.Properties {
			parts[schemaPart{propertyPart, name}] = cmp.Or(value, `""`)
		}
		for path, tags := range m.Tags {
			parts[schemaPart{"Tags", path}] = cmp.Or(strings.Join(tags, ", "), "[]")
		}
		for _, name := range m.Sensitive {
			parts[schemaPart{"Sensitive", name}] = "yes"
		}
	}
	if s.RuleSet != nil {
		parts[schemaPart{"Rules", "enableAt"}] = s.RuleSet.EnableAt
	}
	for kind, rules := range rulesOf(s) {
		for _, r := range rules {
			for name, value := range ruleFields(r) {
				parts[schemaPart{kind, formatName(r.Name) + ": " + name}] = value
			}
		}
	}
	return parts
}

func rulesOf(s *state.Schema) map[string][]state.Rule {
	if s.RuleSet == nil {
		return nil
	}
	return map[string][]state.Rule{
		"Migration rule": s.RuleSet.MigrationRules,
		"Domain rule":    s.RuleSet.DomainRules,
		"Encoding rule":  s.RuleSet.EncodingRules,
	}
}

func ruleFields(r state.Rule) map[string]string {
	fields := map[string]string{
		"doc": r.Doc, "kind": r.Kind, "mode": r.Mode, "type": r.Type, "tags": strings.Join(r.Tags, ", "),
		"expr": r.Expr, "onSuccess": r.OnSuccess, "onFailure": r.OnFailure, "disabled": toneIf(r.Disabled, "yes"),
	}
	for name, value := range r.Params {
		fields["params."+name] = cmp.Or(value, `""`)
	}
	return fields
}

// ordersOf returns the names in each list whose order belongs to the schema.
func ordersOf(s *state.Schema) map[string][]string {
	orders := map[string][]string{}
	for _, r := range s.References {
		orders["References"] = append(orders["References"], r.Name)
	}
	for kind, rules := range rulesOf(s) {
		for _, r := range rules {
			orders[kind+"s"] = append(orders[kind+"s"], r.Name)
		}
	}
	return orders
}

// isReordered looks only at the names that both lists have.
func isReordered(old, now []string) bool {
	shared := func(names, others []string) []string {
		sorted := slices.Sorted(slices.Values(others))
		return only(names, func(name string) bool {
			_, found := slices.BinarySearch(sorted, name)
			return found
		})
	}
	return !slices.Equal(shared(old, now), shared(now, old))
}
