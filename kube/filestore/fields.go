package filestore

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"kaas/kube/filestore/yamltext"
	"kaas/meta"
)

// Limits on the YAML of one resource file, in addition to limits.ResourceFileBytes. Together they
// keep the time and the memory of reading a file proportional to its size.
const (
	// reportedFields is how many unknown fields of a resource a condition names.
	reportedFields = 10
)

// Every field that kaas does not know is named in the condition FieldsKnown. Most have no
// other effect, since a newer kaas may have written the file. But ignoring "confg" or
// "authorizaton" would delete data or drop a denial. Such a field is also listed in
// spec.unresolved of the object, and the reconcilers do not treat that spec as complete.
// The list is part of the spec so that it changes atomically with it, counts as a new
// generation, and survives in the journal and in a file that the store puts back.

const unresolvedField = "unresolved"

// fieldCheck collects the findings about one manifest.
type fieldCheck struct {
	kind meta.Kind
	// anchorHolders are the top-level keys below which an anchor is defined.
	anchorHolders map[string]bool

	findings, unresolved []string
	omitted              int
	strayACLs            []any // entries of an acls list that stands in the wrong place
}

// checkFields returns what the condition FieldsKnown says of a manifest, "" if nothing. It
// changes the tree: known fields get their proper letter case, and spec.unresolved is set.
func checkFields(kind meta.Kind, tree map[string]any, anchorHolders map[string]bool) string {
	c := &fieldCheck{kind: kind, anchorHolders: anchorHolders}
	carried, _ := yamltext.TreeAt(tree, "spec")[unresolvedField].([]any)
	delete(yamltext.TreeAt(tree, "spec"), unresolvedField)
	c.walk(nil, tree, meta.ManifestFields(kind))
	c.checkConfig(yamltext.TreeAt(tree, "spec", "config"))
	c.checkStrimzi(tree)
	for _, item := range carried {
		// Annotations are carried themselves, and may have been removed since.
		if text, ok := item.(string); ok && !strings.HasPrefix(text, annotationProblem) && !slices.Contains(c.unresolved, text) {
			c.report(true, yamltext.Clip(text, 4*yamltext.ReportedNameBytes))
		}
	}
	if len(c.unresolved) > 0 && kind != meta.KindSecret {
		c.markUnresolved(tree)
	}
	if c.omitted > 0 {
		c.findings = append(c.findings, fmt.Sprintf("%d more", c.omitted))
	}
	return strings.Join(c.findings, ", ")
}

func (c *fieldCheck) report(unresolved bool, finding string) {
	if len(c.findings) < reportedFields {
		c.findings = append(c.findings, finding)
	} else {
		c.omitted++
	}
	if unresolved && len(c.unresolved) < reportedFields {
		c.unresolved = append(c.unresolved, finding)
	}
}

// markUnresolved also hands misplaced ACLs to the spec, which is refused: the denials of a
// refused spec are in force.
func (c *fieldCheck) markUnresolved(tree map[string]any) {
	spec := mappingAt(tree, "spec")
	spec[unresolvedField] = c.unresolved
	if len(c.strayACLs) > 0 {
		authorization := mappingAt(spec, "authorization")
		acls, _ := authorization["acls"].([]any)
		authorization["acls"] = append(acls, c.strayACLs...)
	}
}

// mappingAt returns the mapping below a key, and adds it if the key is absent. A value of
// another type stays, for the decoder to refuse.
func mappingAt(tree map[string]any, key string) map[string]any {
	mapping, ok := tree[key].(map[string]any)
	if !ok {
		mapping = map[string]any{}
	}
	if tree[key] == nil {
		tree[key] = mapping
	}
	return mapping
}

// fieldPath is the way to a value: a string for each key and an int for each list index.
type fieldPath []any

func (p fieldPath) String() string {
	var text strings.Builder
	for _, step := range p {
		if key, ok := step.(string); ok {
			if meta.IsCredentialKey(key) || strings.Contains(key, "@") { // its value may be joined to it
				key = yamltext.FirstWord(key)
			}
			text.WriteString("." + yamltext.Clip(key, yamltext.ReportedNameBytes))
		} else {
			fmt.Fprintf(&text, "[%d]", step)
		}
	}
	return strings.TrimPrefix(text.String(), ".")
}

func (c *fieldCheck) walk(path fieldPath, value any, known meta.FieldSet) {
	switch v := value.(type) {
	case yamltext.AmbiguousNumber:
		if path[0] == "spec" {
			c.report(true, fmt.Sprintf("ambiguous number in %q (YAML reads %s as %s; write plain digits)", path, yamltext.Clip(v.Written, yamltext.ReportedNameBytes), v.Value))
		}
	case []any:
		if known == nil {
			return
		}
		for i, item := range v {
			c.walk(append(path, i), item, known)
		}
	case map[string]any:
		if known == nil {
			return
		}
		fixLetterCase(v, known)
		for _, key := range slices.Sorted(maps.Keys(v)) {
			if inner, ok := known[key]; ok {
				if key != "scram" { // opaque to the store and the reconciler; package auth checks it
					c.walk(append(path, key), v[key], inner)
				}
				continue
			}
			c.unknown(append(path, key), v[key], known)
			if !isUserPart(path) {
				delete(v, key) // encoding/json would take "Config" for a second "config"
			}
		}
	}
}

// isUserPart reports whether a path leads into a part of a KafkaUser that package auth
// reads. It refuses every unknown field there.
func isUserPart(path fieldPath) bool {
	return len(path) > 1 && (path[1] == "authentication" || path[1] == "authorization" || path[1] == "quotas")
}

// fixLetterCase renames keys that differ from a known field in letter case only.
func fixLetterCase(mapping map[string]any, known meta.FieldSet) {
	var others []string
	for key := range mapping {
		if _, ok := known[key]; !ok {
			others = append(others, key)
		}
	}
	slices.Sort(others)
	for _, key := range others {
		for name := range known {
			if _, taken := mapping[name]; !taken && strings.EqualFold(key, name) {
				mapping[name] = mapping[key]
				delete(mapping, key)
			}
		}
	}
}

// decisiveFields decide what is kept and who may do what.
var decisiveFields = []string{"spec", "config", "brokerId", "userName", "authentication", "authorization", "acls", "quotas"}

// unknown reports a field that is not among known.
func (c *fieldCheck) unknown(path fieldPath, value any, known meta.FieldSet) {
	if len(c.findings) == reportedFields && (len(c.unresolved) > 0 && c.kind != meta.KindUser || isUserPart(path[:len(path)-1])) {
		c.omitted++ // it would change nothing but the count
		return
	}
	key := path[len(path)-1].(string)
	finding := fmt.Sprintf("unknown field %q", path)
	meant := meta.Nearest(key, known.Names()...)
	suggestion := meant
	if meant == "" {
		meant, suggestion = misplaced(key, "spec", meta.ManifestFields(c.kind)["spec"])
	}
	if suggestion != "" {
		finding += fmt.Sprintf(" (did you mean %q?)", suggestion)
	} else if c.kind == meta.KindSecret { // it may be a line of the content that lost its indentation
		finding = "an unknown field (the keys of a Secret belong below data or stringData)"
	}
	isHolder := len(path) == 1 && c.anchorHolders[key]
	unresolved := !isUserPart(path[:len(path)-1]) && (slices.Contains(decisiveFields, meant) || c.mayDecide(key, value))
	if c.kind == meta.KindSchema && (strings.HasPrefix(suggestion, "spec.") || path[0] == "spec" && meant != "") {
		unresolved = true // a version that was registered by mistake has an id that clients may keep
	}
	if isHolder && suggestion == "" {
		unresolved = false // its content takes effect where the aliases stand
	}
	if unresolved && c.kind == meta.KindUser {
		c.collectACLs(key, value)
	}
	c.report(unresolved, finding)
}

// misplaced looks for a field at the levels of spec where a wrong indentation may have taken
// it from, and returns its name and its path.
func misplaced(key, parent string, fields meta.FieldSet) (name, path string) {
	if name = meta.Nearest(key, fields.Names()...); name != "" {
		return name, parent + "." + name
	}
	if _, hasConfig := fields["config"]; hasConfig && strings.Contains(key, ".") && !strings.Contains(key, "/") {
		return "", parent + ".config." + yamltext.Clip(key, yamltext.ReportedNameBytes)
	}
	for _, inner := range fields.Names() {
		if _, ok := fields[inner][key]; ok && key != "type" {
			return key, parent + "." + inner + "." + key
		}
	}
	return "", ""
}

// mayDecide reports whether an unknown field, or anything in it, looks like a setting that
// keeps data or restricts a user.
func (c *fieldCheck) mayDecide(key string, value any) bool {
	words := []string{"reten", "retain", "cleanup", "compact"}
	if c.kind == meta.KindUser {
		words = []string{"acl", "deny", "host", "operation", "password", "quota", "byterate", "percentage"}
	}
	key = strings.ToLower(key)
	if slices.ContainsFunc(words, func(word string) bool { return strings.Contains(key, word) }) {
		return true
	}
	switch v := value.(type) {
	case string:
		return strings.EqualFold(v, "deny") || strings.Contains(v, "retention.ms") || strings.Contains(v, "retention.bytes") || strings.Contains(v, "cleanup.policy")
	case []any:
		return slices.ContainsFunc(v, func(item any) bool { return c.mayDecide("", item) })
	case map[string]any:
		for key, inner := range v {
			if c.mayDecide(key, inner) {
				return true
			}
		}
	}
	return false
}

// collectACLs finds lists of ACLs in an unknown field.
func (c *fieldCheck) collectACLs(key string, value any) {
	switch v := value.(type) {
	case []any:
		if meta.Nearest(key, "acls", "authorization") != "" {
			c.strayACLs = append(c.strayACLs, v...)
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			c.collectACLs(key, v[key])
		}
	}
}

// checkConfig finds what the reconciler cannot see in spec.config. It skips keys without a
// value, which is what {retention.ms: 604,800,000} and {retention.ms:-1} contain.
func (c *fieldCheck) checkConfig(config map[string]any) {
	for _, key := range slices.Sorted(maps.Keys(config)) {
		path := fieldPath{"spec", "config", key}
		c.walk(path, config[key], nil)
		dotted := meta.DottedConfigKey(key)
		if config[key] == nil && dotted != "preallocate" && dotted != "match" && dotted != "metrics" && (!strings.Contains(dotted, ".") || strings.ContainsAny(key, ":= ")) {
			c.report(true, fmt.Sprintf("unknown field %q (write \"key: value\", and put a value with commas in quotes)", path))
		}
	}
}
