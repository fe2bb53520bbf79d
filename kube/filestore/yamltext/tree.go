package yamltext

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"kaas/meta"
)

// DecodeJSON keeps numbers exact, as json.Number.
func DecodeJSON(raw []byte, into any) error {
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	return decoder.Decode(into)
}

// TreeAt returns the mapping at a path of keys, or nil.
func TreeAt(tree map[string]any, path ...string) map[string]any {
	for _, key := range path {
		tree, _ = tree[key].(map[string]any)
	}
	return tree
}

// MergePatch applies a JSON merge patch (RFC 7386) to target, which it may
// change, and returns the result.
func MergePatch(target any, patch any) any {
	changes, ok := patch.(map[string]any)
	if !ok {
		return patch
	}
	tree, ok := target.(map[string]any)
	if !ok {
		tree = make(map[string]any)
	}
	for key, value := range changes {
		if value == nil {
			delete(tree, key)
			continue
		}
		tree[key] = MergePatch(tree[key], value)
	}
	return tree
}

// CloneMappings copies what a merge patch may change. Lists are shared, since it replaces them whole.
func CloneMappings(tree map[string]any) map[string]any {
	clone := maps.Clone(tree)
	for key, value := range tree {
		if inner, ok := value.(map[string]any); ok {
			clone[key] = CloneMappings(inner)
		}
	}
	return clone
}

// DiffPatch is the merge patch that turns one tree into the other.
func DiffPatch(from, to map[string]any) map[string]any {
	patch := make(map[string]any)
	for key, value := range from {
		next, ok := to[key]
		if !ok {
			patch[key] = nil
			continue
		}
		before, isTree := value.(map[string]any)
		after, staysTree := next.(map[string]any)
		switch {
		case isTree && staysTree:
			if inner := DiffPatch(before, after); len(inner) > 0 {
				patch[key] = inner
			}
		case !reflect.DeepEqual(value, next):
			patch[key] = next
		}
	}
	for key, value := range to {
		if _, ok := from[key]; !ok {
			patch[key] = value
		}
	}
	return patch
}

// TypeOf returns the type that a manifest states.
func TypeOf(tree map[string]any) (apiVersion string, kind meta.Kind) {
	apiVersion, _ = tree[SpellingIn(tree, "apiVersion")].(string)
	kindText, _ := tree[SpellingIn(tree, "kind")].(string)
	return apiVersion, meta.Kind(kindText)
}

// SpellingIn is the key of a mapping that stands for the field, in any letter case.
func SpellingIn(mapping map[string]any, field string) string {
	if _, ok := mapping[field]; ok {
		return field
	}
	for _, key := range slices.Sorted(maps.Keys(mapping)) {
		if strings.EqualFold(key, field) {
			return key
		}
	}
	return field
}

// respell returns a merge patch with the field names in the letter case that the document
// uses, so that a change of "config" does not add a second block beside "Config".
func respell(patch, document map[string]any, known meta.FieldSet) map[string]any {
	if known == nil || patch == nil {
		return patch
	}
	out := make(map[string]any, len(patch))
	for key, value := range patch {
		written := SpellingIn(document, key)
		if inner, ok := value.(map[string]any); ok {
			value = respell(inner, TreeAt(document, written), known[key])
		}
		out[written] = value
	}
	return out
}
