package jsondialect

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"kaas/registry/format"
)

// nameDraft leaves a schema to the default draft unless it names one that the library has.
func nameDraft(keywords map[string]any) {
	named, _ := keywords["$schema"].(string)
	delete(keywords, "$schema")
	drafts := []*jsonschema.Draft{jsonschema.Draft4, jsonschema.Draft6, jsonschema.Draft7,
		jsonschema.Draft2019, jsonschema.Draft2020}
	for i, mark := range []string{"draft-04", "draft-06", "draft-07", "2019-09", "2020-12"} {
		if strings.Contains(named, mark) {
			keywords["$schema"] = drafts[i].String()
		}
	}
}

// relax removes flaws that do not change which values fit. The library checks a schema against its
// draft's meta-schema, and registries need not.
func (c *Compiled) relax(tree any, isRoot bool) {
	list, _ := tree.([]any)
	for _, subschema := range list {
		c.relax(subschema, false)
	}
	keywords, _ := tree.(map[string]any)
	if _, ok := keywords["$schema"]; ok {
		nameDraft(keywords)
	}
	relaxEmptyLists(keywords)
	for keyword, value := range keywords {
		switch keyword {
		case "$id", "id", "$anchor":
			// Generators repeat each subschema's place as its id, which the newer drafts forbid.
			id, isText := value.(string)
			if isText && (strings.HasPrefix(id, "#/") || c.dropsInnerIDs && !isRoot) {
				delete(keywords, keyword)
			}
		case "title", "description", "examples", "$comment", "deprecated":
			delete(keywords, keyword)
		case "required", "enum", "type":
			if items, ok := value.([]any); ok {
				keywords[keyword] = distinct(items)
			}
		case "$ref":
			if target, ok := value.(string); ok {
				keywords[keyword] = c.pinReference(target)
			}
		case "properties", "patternProperties", "definitions", "$defs", "dependencies", "dependentSchemas":
			byName, _ := value.(map[string]any)
			for _, subschema := range byName {
				c.relax(subschema, false)
			}
		case "items", "prefixItems", "additionalItems", "additionalProperties", "contains", "propertyNames",
			"unevaluatedItems", "unevaluatedProperties", "allOf", "anyOf", "oneOf", "not", "if", "then", "else":
			c.relax(value, false)
		}
	}
}

// relaxEmptyLists replaces the empty lists that a meta-schema refuses with what they mean.
func relaxEmptyLists(keywords map[string]any) {
	for _, keyword := range []string{"required", "allOf", "prefixItems", "enum", "anyOf", "oneOf"} {
		if items, ok := keywords[keyword].([]any); !ok || len(items) > 0 {
			continue
		}
		delete(keywords, keyword)
		if keyword == "enum" || keyword == "anyOf" || keyword == "oneOf" {
			keywords["not"] = map[string]any{} // no value fits
		}
	}
}

// distinct drops repeated scalars.
func distinct(items []any) []any {
	seen := map[string]bool{}
	return slices.DeleteFunc(items, func(item any) bool {
		switch item.(type) {
		case []any, map[string]any:
			return false
		}
		key := fmt.Sprintf("%T %[1]v", item)
		repeated := seen[key]
		seen[key] = true
		return repeated
	})
}

// pinReference makes a $ref that is the name of a reference independent of the ids around it.
// Resolved against an id such as urn:shop:order, it would mean the schema itself.
func (c *Compiled) pinReference(target string) string {
	name, _, _ := strings.Cut(target, "#")
	parsed, err := url.Parse(name)
	index := slices.IndexFunc(c.source.References, func(r format.Reference) bool { return r.Name == name })
	if err != nil || parsed.IsAbs() || name == "" || index < 0 {
		return target
	}
	return pinnedURL(index) + target[len(name):]
}

func pinnedURL(index int) string { return fmt.Sprintf("registry://references/%d", index) }
