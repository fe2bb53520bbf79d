package yamltext

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"kaas/internal/limits"
	"kaas/internal/text"
	"kaas/meta"
)

// SplitDocuments cuts a file into segments, one per document, each beginning with its own
// "---" line if it has one, or with the directive (%YAML) before that. Joined they
// are Decoded of the file again, byte by byte. Beyond limits.ResourceFileDocuments the
// rest of the file is one segment.
func SplitDocuments(content string) []string {
	content = Decoded(content)
	if !strings.Contains(content, "---") && !strings.Contains(content, "%YAML ") {
		return []string{content} // ten times as fast as a look at each line
	}
	var segments []string
	start, at, afterDirective := 0, 0, false
	for line := range strings.Lines(content) {
		separator, directive := isSeparator(line), strings.HasPrefix(text.TrimMark(line), "%YAML ")
		if at > start && (separator || directive) && !afterDirective && len(segments) < limits.ResourceFileDocuments {
			segments = append(segments, content[start:at])
			start = at
		}
		afterDirective = directive || afterDirective && !separator
		at += len(line)
	}
	return append(segments, content[start:])
}

func isSeparator(line string) bool {
	rest, ok := strings.CutPrefix(text.TrimMark(line), "---")
	return ok && (rest == "" || strings.ContainsRune(" \t\r\n", rune(rest[0])))
}

// Change is what happens to one top-level block of a document.
type Change struct {
	Key string
	// Replace is the block's new value as JSON, in order; else Merge is a merge
	// patch for it.
	Replace json.RawMessage
	Merge   map[string]any
}

// Patch changes top-level blocks of a document. It touches only the text of the values that change
// (see editor). The result is parsed and compared with what it must mean. A document that is too odd
// for that is first encoded again, with its comments. An error says that neither way reached the meaning.
func Patch(text string, changes []Change) (Document, error) {
	// The parser's columns do not count a byte order mark.
	if rest, ok := strings.CutPrefix(text, byteOrderMark); ok {
		patched, err := Patch(strings.TrimLeft(rest, byteOrderMark), changes)
		patched.Text = byteOrderMark + patched.Text
		return patched, err
	}
	before, err := new(Reader).Read(text)
	if err != nil {
		return Document{}, err
	}
	want, blocks, err := wantedTree(before.Tree, changes)
	if err != nil {
		return Document{}, err
	}
	defer takeTurn(max(len(text), len(blocks["spec"])))()
	root, closed := before.root, closeLastScalar(text)
	if closed != text {
		root = nil
	}
	if after, ok := editAs(closed, root, before.Tree, want, blocks); ok {
		return after, nil
	}
	plain, err := encodeNode(before.root, 2)
	if err != nil {
		return Document{}, err
	}
	if isSeparator(text) {
		plain = "---\n" + plain
	}
	if after, ok := editAs(plain, nil, before.Tree, want, blocks); ok {
		return after, nil
	}
	return Document{}, fmt.Errorf("the file's YAML can't be changed automatically (anchors or merge keys?); edit it by hand: %w", meta.ErrInvalid)
}

// editAs edits a document, and reports whether the result has the wanted blocks. root is that of the
// text, or nil.
func editAs(text string, root *yaml.Node, have, want map[string]any, blocks map[string]string) (_ Document, ok bool) {
	var err error
	if root == nil {
		root, err = parseRoot(text)
	}
	if err == nil {
		text, err = editText(text, root, have, want)
	}
	if err != nil {
		return Document{}, false
	}
	document, err := new(Reader).Read(text)
	if err != nil || document.Tree == nil {
		return document, false
	}
	got, err := blocksOf(document.Tree)
	return document, err == nil && maps.Equal(got, blocks)
}

// wantedTree returns what a document must mean when it is changed: as a tree for the editor, in the
// document's letter case, and as the result of blocksOf.
func wantedTree(have map[string]any, changes []Change) (want map[string]any, blocks map[string]string, err error) {
	if have == nil {
		return nil, nil, errors.New("a resource must be a mapping")
	}
	_, kind := TypeOf(have)
	want, replaced := CloneMappings(have), map[string]any{}
	for _, change := range changes {
		key := SpellingIn(want, change.Key)
		if change.Replace == nil {
			patch := respell(change.Merge, TreeAt(want, key), meta.ManifestFields(kind)[change.Key])
			want[key] = MergePatch(want[key], patch)
			continue
		}
		var value any
		if err := DecodeJSON(change.Replace, &value); err != nil {
			return nil, nil, err
		}
		want[key], replaced[key] = value, change.Replace
	}
	blocks, err = blocksOf(want)
	maps.Copy(want, replaced)
	return want, blocks, err
}

// blocksOf returns the JSON of each top-level block. Absent and empty mappings mean the same.
func blocksOf(tree map[string]any) (map[string]string, error) {
	blocks := make(map[string]string, len(tree))
	for key, value := range tree {
		raw, err := json.Marshal(value)
		if err != nil {
			return nil, err
		}
		if block := string(raw); block != "null" && block != "{}" {
			blocks[key] = block
		}
	}
	return blocks, nil
}

// closeLastScalar prepares a document that ends inside a block scalar, without a final newline. The
// newline before an appended block would become part of that value, unless its header strips it.
func closeLastScalar(text string) string {
	if strings.HasSuffix(text, "\n") || !strings.ContainsAny(text, "|>") {
		return text
	}
	last, err := parseRoot(text)
	if err != nil {
		return text // the caller parses it again
	}
	for len(last.Content) > 0 {
		last = last.Content[len(last.Content)-1]
	}
	lines := strings.SplitAfter(text, "\n")
	isBlock := last.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0
	if !isBlock || strings.HasSuffix(last.Value, "\n") || last.Line > len(lines) {
		return text
	}
	header := []rune(lines[last.Line-1])
	if last.Column < len(header) && header[last.Column] != '-' {
		lines[last.Line-1] = string(slices.Insert(header, last.Column, '-'))
	}
	return strings.Join(lines, "")
}

func parseRoot(text string) (*yaml.Node, error) {
	root, err := new(Reader).parse(text)
	if err == nil && root == nil {
		err = errors.New("a resource must be a mapping")
	}
	return root, err
}

// findPair returns the index of the key in a mapping's Content, or -1.
func findPair(mapping *yaml.Node, key string) int {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return i
		}
	}
	return -1
}
