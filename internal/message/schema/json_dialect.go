package schema

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// parseSchema leaves a schema to the default draft unless it names one that the library has.
func (v *jsonValidator) parseSchema(text string) (any, error) {
	tree, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	keywords, _ := tree.(map[string]any)
	named, _ := keywords["$schema"].(string)
	if strings.Contains(named, "draft-03") {
		return nil, errors.New("it is of draft 3, and only drafts 4 to 2020-12 can be checked")
	}
	delete(keywords, "$schema")
	for mark, draft := range map[string]*jsonschema.Draft{"draft-04": jsonschema.Draft4, "draft-06": jsonschema.Draft6,
		"draft-07": jsonschema.Draft7, "2019-09": jsonschema.Draft2019, "2020-12": jsonschema.Draft2020} {
		if strings.Contains(named, mark) {
			keywords["$schema"] = draft.String()
		}
	}
	v.relax(tree)
	return tree, err
}

// relax removes flaws that do not change which values fit. The library checks a schema against its
// draft's meta-schema, and registries need not.
func (v *jsonValidator) relax(tree any) {
	list, _ := tree.([]any)
	for _, subschema := range list {
		v.relax(subschema)
	}
	keywords, _ := tree.(map[string]any)
	for keyword, value := range keywords {
		switch keyword {
		case "title", "description", "examples", "$comment", "deprecated":
			delete(keywords, keyword)
		case "required", "enum", "type":
			if items, ok := value.([]any); ok && len(items) == 0 && keyword == "required" {
				delete(keywords, keyword)
			} else if ok {
				keywords[keyword] = distinct(items)
			}
		case "$ref":
			if target, ok := value.(string); ok {
				keywords[keyword] = v.pinReference(target)
			}
		case "properties", "patternProperties", "definitions", "$defs", "dependencies", "dependentSchemas":
			byName, _ := value.(map[string]any)
			for _, subschema := range byName {
				v.relax(subschema)
			}
		case "items", "prefixItems", "additionalItems", "additionalProperties", "contains", "propertyNames",
			"unevaluatedItems", "unevaluatedProperties", "allOf", "anyOf", "oneOf", "not", "if", "then", "else":
			v.relax(value)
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
func (v *jsonValidator) pinReference(target string) string {
	name, _, _ := strings.Cut(target, "#")
	parsed, err := url.Parse(name)
	index := slices.IndexFunc(v.references, func(r reference) bool { return r.name == name })
	if err != nil || parsed.IsAbs() || name == "" || index < 0 {
		return target
	}
	return pinnedURL(index) + target[len(name):]
}

func pinnedURL(index int) string { return fmt.Sprintf("registry://references/%d", index) }
