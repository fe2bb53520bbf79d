package apistore

import (
	"encoding/json"
	"fmt"
	"reflect"

	"kaas/meta"
)

// writableTree returns the parts of an object that Create and Update write. Labels and annotations
// are always there, so that a patch removes their keys one by one and spares those it cannot see.
func writableTree(object meta.Object) (map[string]any, error) {
	var tree map[string]any
	text, err := json.Marshal(object)
	if err == nil {
		err = unmarshal(text, &tree)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s %s: %v", meta.ErrInvalid, object.ResourceKind(), object.Meta().Name, err)
	}
	metadata := map[string]any{"labels": map[string]any{}, "annotations": map[string]any{}}
	for key, value := range tree["metadata"].(map[string]any) {
		if metadata[key] != nil {
			metadata[key] = value
		}
	}
	tree["metadata"] = metadata
	for _, key := range []string{"apiVersion", "kind", "status"} {
		delete(tree, key)
	}
	if spec, ok := tree["spec"].(map[string]any); ok {
		delete(spec, "unresolved")
	}
	return tree, nil
}

// updatePatch returns the merge patch from current to wanted, or nil if they do not differ.
func updatePatch(current, wanted meta.Object) ([]byte, error) {
	from, err := writableTree(current)
	if err != nil {
		return nil, err
	}
	to, err := writableTree(wanted)
	if err != nil {
		return nil, err
	}
	patch := difference(from, to)
	if len(patch) == 0 {
		return nil, nil
	}
	if patch["metadata"] == nil {
		patch["metadata"] = map[string]any{}
	}
	patch["metadata"].(map[string]any)["resourceVersion"] = current.Meta().ResourceVersion
	return json.Marshal(patch)
}

// difference is the JSON merge patch (RFC 7386) between two trees. The function of the json-patch
// library is not used, because it rounds numbers to float64.
func difference(from, to map[string]any) map[string]any {
	patch := make(map[string]any)
	for key := range from {
		if _, stays := to[key]; !stays {
			patch[key] = nil
		}
	}
	for key, value := range to {
		if reflect.DeepEqual(from[key], value) {
			continue
		}
		before, wasMapping := from[key].(map[string]any)
		if after, isMapping := value.(map[string]any); wasMapping && isMapping {
			value = difference(before, after)
		}
		patch[key] = value
	}
	return patch
}

// statusPatch returns the JSON patch (RFC 6902) that replaces the status of one version. Unlike a
// PUT it does not send the spec, which can be large.
func statusPatch(object meta.Object, resourceVersion string) ([]byte, error) {
	return json.Marshal([]map[string]any{
		{"op": "replace", "path": "/metadata/resourceVersion", "value": resourceVersion},
		{"op": "add", "path": "/status", "value": meta.PartsOf(object).Status},
	})
}
