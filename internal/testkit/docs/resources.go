package docs

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"kaas/kube/crd"
	"kaas/meta"
)

// Resources returns the page of the resources' fields, from the descriptions in the CRDs. If the
// text directory has a file that is named after a kind, it follows that kind's table.
func Resources() []byte {
	b := newPage("resources.md")
	for _, kind := range append(meta.AllKinds(), crd.KindCluster) {
		schema := crd.SchemaOf(kind)
		fmt.Fprintf(b, "\n## %s\n\n%s\n\n", kind, schema.Description)
		b.WriteString("| field | type | meaning |\n|---|---|---|\n")
		for _, part := range []string{"spec", "status"} {
			fieldRows(b, part, schema.Properties[part])
		}
		if notes, err := introductions.ReadFile("text/" + string(kind) + ".md"); err == nil {
			fmt.Fprintf(b, "\n%s", notes)
		}
	}
	return b.Bytes()
}

// fieldRows writes a row for each field below an object, at any depth.
func fieldRows(b *bytes.Buffer, path string, object *crd.Schema) {
	for _, name := range slices.Sorted(maps.Keys(object.Properties)) {
		field, fieldPath := object.Properties[name], path+"."+name
		fmt.Fprintf(b, "| `%s` | %s | %s |\n", fieldPath, fieldType(field), fieldMeaning(object, name))
		switch {
		case fieldPath == "status.conditions": // the same in every kind, so the introduction has them
		case field.Items != nil:
			fieldRows(b, fieldPath+"[]", field.Items)
		default:
			fieldRows(b, fieldPath, field)
		}
	}
}

func fieldType(field *crd.Schema) string {
	switch {
	case field.Items != nil:
		return "list"
	case field.AdditionalProperties != nil:
		return "map"
	case len(field.Enum) > 0:
		return "`" + strings.Join(field.Enum, "`, `") + "`"
	}
	return field.Type
}

func fieldMeaning(object *crd.Schema, name string) string {
	// Markdown would take a name such as <default> for HTML.
	text := strings.ReplaceAll(escape(object.Properties[name].Description), "<", `\<`)
	if slices.Contains(object.Required, name) {
		text += " Required."
	}
	return strings.TrimSpace(text)
}
