package filestore

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"kaas/internal/limits"
	"kaas/internal/listtext"
	"kaas/kube/filestore/yamltext"
	"kaas/meta"
)

// Most changes of a large user only append ACL entries, or only remove some that stand together.
// Those need no editor: the lines of the entries are added to the text or taken out of it, and no
// other byte changes. Comments near them are left to the editor, which knows where they belong.

// splice returns the text with the wanted spec.authorization, and its outline. That is nil if the
// change is not of this kind.
func (o *aclOutline) splice(text string, wanted meta.Raw) (string, *aclOutline) {
	inYAML := listtext.List{Text: text, Starts: o.inYAML}
	if len(wanted) > len(o.inJSON.Text) {
		return o.appendEntries(inYAML, string(wanted))
	}
	from, to, ok := listtext.RemovedJSON(o.inJSON, string(wanted))
	if !ok || len(wanted) < foldedFromBytes || inYAML.Len()-(to-from) < 2 {
		return "", nil
	}
	head, removed := text[:o.inYAML[from]], text[o.inYAML[from]:o.inYAML[to]]
	lineAbove := head[strings.LastIndexByte(head[:len(head)-1], '\n')+1:]
	if !o.isBare(removed) || strings.Contains(lineAbove, "#") {
		return "", nil
	}
	return head + text[o.inYAML[to]:], &aclOutline{
		inJSON: listtext.List{Text: string(wanted), Starts: o.inJSON.StartsWithout(from, to)},
		inYAML: inYAML.StartsWithout(from, to),
		column: o.column, values: o.values - yamltext.EstimateValues(removed),
	}
}

func (o *aclOutline) appendEntries(inYAML listtext.List, wanted string) (string, *aclOutline) {
	n, text := inYAML.Len(), inYAML.Text
	last := text[o.inYAML[n-1]:o.inYAML[n]]
	entries, ok := listtext.AppendedJSON(o.inJSON, wanted)
	if !ok || !o.isBare(last) {
		return "", nil
	}
	encoded, added := encodeEntries(entries)
	if added == nil {
		return "", nil
	}
	newline := "\n"
	if strings.HasSuffix(last, "\r\n") {
		newline = "\r\n"
	}
	count, margin := added.inJSON.Len(), strings.Repeat(" ", o.column-1)
	next := &aclOutline{
		inJSON: listtext.List{Text: wanted, Starts: slices.Grow(slices.Clip(o.inJSON.Starts), count)},
		inYAML: slices.Grow(slices.Clip(o.inYAML), count), column: o.column,
	}
	var lines strings.Builder
	for i := range count {
		for line := range strings.Lines(encoded[added.inYAML[i]:added.inYAML[i+1]]) {
			lines.WriteString(margin + line[added.column-1:len(line)-1] + newline)
		}
		next.inYAML = append(next.inYAML, o.inYAML[n]+int32(lines.Len()))
		entriesBytes := added.inJSON.Starts[i+1] - added.inJSON.Starts[0]
		next.inJSON.Starts = append(next.inJSON.Starts, o.inJSON.Starts[n]+entriesBytes)
	}
	if next.values = o.values + yamltext.EstimateValues(lines.String()); next.values > limits.YAMLFileValues {
		return "", nil
	}
	return text[:o.inYAML[n]] + lines.String() + text[o.inYAML[n]:], next
}

// encodeEntries returns a document with these entries, and its outline. That is nil unless they
// are read back as they were given, and have only known fields.
func encodeEntries(entries string) (string, *aclOutline) {
	authorization := `{"acls":[` + entries + `]}`
	text, err := yamltext.FromJSON([]byte(`{"spec":{"authorization":` + authorization + `}}`))
	if err != nil {
		return "", nil
	}
	document, err := new(yamltext.Reader).Read(text)
	if err != nil || checkFields(meta.KindUser, document.Tree, nil) != "" {
		return "", nil
	}
	read, err := json.Marshal(yamltext.TreeAt(document.Tree, "spec", "authorization"))
	if err != nil || string(read) != authorization {
		return "", nil
	}
	return text, outlineOf(document, meta.Raw(authorization))
}

// isBare reports whether text has only whole lines of entries, without comments and blank lines.
func (o *aclOutline) isBare(text string) bool {
	for line := range strings.Lines(text) {
		content := strings.TrimLeft(line, " ")
		depth := len(line) - len(content)
		inEntry := depth >= o.column || depth == o.column-1 && strings.HasPrefix(content, "- ")
		if !inEntry || strings.TrimSpace(content) == "" {
			return false
		}
	}
	return strings.HasSuffix(text, "\n") && !strings.Contains(text, "#")
}

// differOnlyInACLs reports whether a write of wanted would change nothing else of a user.
func differOnlyInACLs(current, wanted meta.Object) bool {
	a, b := withAuthorization(current, ""), withAuthorization(wanted, "")
	return reflect.DeepEqual(a.Spec, b.Spec) &&
		maps.Equal(a.Metadata.Labels, b.Metadata.Labels) && maps.Equal(a.Metadata.Annotations, b.Metadata.Annotations)
}
