package state

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// Metadata describes a schema. The registry stores it, and clients interpret it. It is immutable.
type Metadata struct {
	Tags       map[string][]string `json:"tags,omitempty"`
	Properties Properties          `json:"properties,omitempty"`
	Sensitive  []string            `json:"sensitive,omitempty"`
}

// Properties are strings by name. In JSON, a number or a boolean stands for its text.
type Properties map[string]string

// UnmarshalJSON implements json.Unmarshaler.
func (p *Properties) UnmarshalJSON(data []byte) error {
	var values map[string]json.RawMessage
	if err := json.Unmarshal(data, &values); err != nil {
		return err
	}
	*p = make(Properties, len(values))
	for name, value := range values {
		text := string(value)
		switch value[0] {
		case '{', '[':
			return fmt.Errorf("the property %.200q is not a string", name)
		case 'n':
			continue
		case '"':
			if err := json.Unmarshal(value, &text); err != nil {
				return err
			}
		}
		(*p)[name] = text
	}
	return nil
}

// Property returns "" if the metadata is nil or lacks the property.
func (m *Metadata) Property(name string) string {
	if m == nil {
		return ""
	}
	return m.Properties[name]
}

// MergeMetadata combines layers, of which the later ones win. The result has its sets sorted, and
// is nil if it is empty, so equal metadata has one form.
func MergeMetadata(layers ...*Metadata) *Metadata {
	if !slices.ContainsFunc(layers, func(m *Metadata) bool { return m != nil }) {
		return nil
	}
	merged := Metadata{Tags: map[string][]string{}, Properties: Properties{}}
	for _, layer := range layers {
		if layer == nil {
			continue
		}
		for path, tags := range layer.Tags {
			merged.Tags[path] = sortedSet(tags)
		}
		maps.Copy(merged.Properties, layer.Properties)
		merged.Sensitive = sortedSet(append(merged.Sensitive, layer.Sensitive...))
	}
	if len(merged.Tags)+len(merged.Properties)+len(merged.Sensitive) == 0 {
		return nil
	}
	return &merged
}

func sortedSet(values []string) []string {
	set := append([]string{}, values...)
	slices.Sort(set)
	return slices.Compact(set)
}

// RuleSet has the rules that clients execute for a schema. It is immutable.
type RuleSet struct {
	MigrationRules []Rule `json:"migrationRules,omitempty"`
	DomainRules    []Rule `json:"domainRules,omitempty"`
	EncodingRules  []Rule `json:"encodingRules,omitempty"`
	EnableAt       string `json:"enableAt,omitempty"`
	// EnableOnlyAt is what the first releases of Confluent 8.2 call EnableAt.
	EnableOnlyAt string `json:"enableOnlyAt,omitempty"`
}

// Rule is a condition or a transformation.
type Rule struct {
	Name      string     `json:"name"`
	Doc       string     `json:"doc,omitempty"`
	Kind      string     `json:"kind,omitempty"`
	Mode      string     `json:"mode,omitempty"`
	Type      string     `json:"type,omitempty"`
	Tags      []string   `json:"tags,omitempty"`
	Params    Properties `json:"params,omitempty"`
	Expr      string     `json:"expr,omitempty"`
	OnSuccess string     `json:"onSuccess,omitempty"`
	OnFailure string     `json:"onFailure,omitempty"`
	Disabled  bool       `json:"disabled"`
}

// The position of a kind or a mode is part of the GUIDs of v0.6.0.
var (
	ruleKinds = [...]string{"TRANSFORM", "CONDITION"}
	ruleModes = [...]string{"UPGRADE", "DOWNGRADE", "UPDOWN", "WRITE", "READ", "WRITEREAD"}
)

func (r Rule) withDefaults() Rule {
	r.Kind = cmp.Or(r.Kind, "TRANSFORM")
	r.Mode = cmp.Or(r.Mode, "WRITEREAD")
	r.Tags = sortedSet(r.Tags)
	return r
}

// MergeRuleSets combines layers. A rule replaces an earlier one with its name, and runs in its own
// position. The result is nil if it is empty.
func MergeRuleSets(layers ...*RuleSet) *RuleSet {
	var merged RuleSet
	for _, layer := range layers {
		if layer == nil {
			continue
		}
		merged.MigrationRules = mergeRules(merged.MigrationRules, layer.MigrationRules)
		merged.DomainRules = mergeRules(merged.DomainRules, layer.DomainRules)
		merged.EncodingRules = mergeRules(merged.EncodingRules, layer.EncodingRules)
		merged.EnableAt = cmp.Or(layer.EnableAt, merged.EnableAt)
		merged.EnableOnlyAt = cmp.Or(layer.EnableOnlyAt, merged.EnableOnlyAt)
	}
	if len(merged.MigrationRules)+len(merged.DomainRules)+len(merged.EncodingRules) == 0 {
		return nil
	}
	return new(merged)
}

func mergeRules(earlier, later []Rule) []Rule {
	replaced := make(map[string]bool, len(later))
	for _, rule := range later {
		replaced[rule.Name] = true
	}
	merged := slices.DeleteFunc(earlier, func(rule Rule) bool { return replaced[rule.Name] })
	for _, rule := range later {
		merged = append(merged, rule.withDefaults())
	}
	return merged
}

// Validate refuses rules that no client could execute. A nil set is valid.
func (s *RuleSet) Validate() *Refusal {
	if s == nil {
		return nil
	}
	return cmp.Or(
		validateRules("migrationRules", s.MigrationRules, ruleModes[:3]),
		validateRules("domainRules", s.DomainRules, ruleModes[3:]),
		validateRules("encodingRules", s.EncodingRules, ruleModes[3:]))
}

func validateRules(list string, rules []Rule, modes []string) *Refusal {
	seen := make(map[string]bool, len(rules))
	for _, rule := range rules {
		rule = rule.withDefaults()
		var problem string
		switch {
		case rule.Name == "":
			problem = "needs a name"
		case seen[rule.Name]:
			problem = "has the name of another rule"
		case rule.Type == "":
			problem = "needs a type, such as CEL"
		case !slices.Contains(ruleKinds[:], rule.Kind):
			problem = fmt.Sprintf("needs one of the kinds %v", ruleKinds)
		case !slices.Contains(modes, rule.Mode):
			problem = fmt.Sprintf("needs one of the modes %v", modes)
		default:
			seen[rule.Name] = true
			continue
		}
		return refuse(CodeInvalidRules, "The rule %.200q in %s %s.", rule.Name, list, problem)
	}
	return nil
}
