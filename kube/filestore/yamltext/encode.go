package yamltext

import (
	"bytes"

	"go.yaml.in/yaml/v3"

	"kaas/internal/jsontree"
)

// FromJSON returns a JSON text as a block-style document, in the same order.
func FromJSON(raw []byte) (string, error) {
	text, _, err := encodeJSON(raw)
	return text, err
}

// DocumentFromJSON returns what Read makes of the result of FromJSON, without the cost of parsing it.
// The document has no List, and the limits on its size are not checked. raw must be an object.
func DocumentFromJSON(raw []byte) (Document, error) {
	text, root, err := encodeJSON(raw)
	if err != nil {
		return Document{}, err
	}
	tree, err := new(Reader).mapping(root, 0, false)
	return Document{Text: text, Tree: tree, root: root}, err
}

func encodeJSON(raw []byte) (string, *yaml.Node, error) {
	defer takeTurn(len(raw))()
	node, err := nodeFromJSON(raw)
	if err != nil {
		return "", nil, err
	}
	text, err := encodeNode(node, 2)
	return text, node, err
}

// nodeFromJSON builds block-style YAML nodes in the order of the JSON text.
func nodeFromJSON(raw []byte) (*yaml.Node, error) {
	tree, err := jsontree.ParseLenient(raw, nil)
	if err != nil {
		return nil, err
	}
	return nodeOf(tree), nil
}

// nodeOf returns YAML that kubectl reads as the same types.
func nodeOf(v *jsontree.Value) *yaml.Node {
	node := &yaml.Node{Kind: yaml.ScalarNode, Value: v.Text}
	switch v.Kind {
	case jsontree.String:
		return stringNode(v.Text)
	case jsontree.Null:
		node.Tag = "!!null"
	case jsontree.Bool:
		node.Tag = "!!bool"
	case jsontree.Number: // no tag: the library refuses to read 2^63 as a !!float
	case jsontree.Array:
		node.Kind, node.Tag = yaml.SequenceNode, "!!seq"
	case jsontree.Object:
		node.Kind, node.Tag = yaml.MappingNode, "!!map"
	}
	for _, item := range v.Items {
		if v.Kind == jsontree.Object {
			node.Content = append(node.Content, stringNode(item.Name))
		}
		node.Content = append(node.Content, nodeOf(item))
	}
	if node.Kind != yaml.ScalarNode && len(node.Content) == 0 {
		node.Style = yaml.FlowStyle
	}
	return node
}

func stringNode(text string) *yaml.Node {
	node := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
	if !plainString(text) {
		node.Style = yaml.DoubleQuotedStyle
	}
	return node
}

// plainString says that YAML 1.1 and 1.2 readers both take the text for a string
// without quotes. It is narrower than YAML: kubectl reads 1.1, where on, 1:30
// and 0o7 are no strings.
func plainString(text string) bool {
	if text == "" || text[len(text)-1] == ' ' {
		return false
	}
	switch text {
	case "y", "Y", "yes", "Yes", "YES", "n", "N", "no", "No", "NO", "on", "On", "ON", "off", "Off", "OFF",
		"true", "True", "TRUE", "false", "False", "FALSE", "null", "Null", "NULL":
		return false
	}
	first := text[0] | 0x20
	if (first < 'a' || first > 'z') && text[0] != '_' && text[0] != '/' {
		return false
	}
	for i := range len(text) {
		c := text[i]
		letter := c|0x20 >= 'a' && c|0x20 <= 'z'
		digit := c >= '0' && c <= '9'
		if !letter && !digit && c != '_' && c != '-' && c != '.' && c != '/' && c != ' ' && c != ',' && c != '=' && c != '(' && c != ')' {
			return false
		}
	}
	return true
}

func encodeNode(node *yaml.Node, indent int) (string, error) {
	untagMergeKeys(node)
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(indent)
	if err := encoder.Encode(node); err != nil {
		return "", err
	}
	if err := encoder.Close(); err != nil {
		return "", err
	}
	return out.String(), nil
}

// untagMergeKeys keeps the encoder from writing "!!merge <<" where the file had "<<".
func untagMergeKeys(node *yaml.Node) {
	if isMergeKey(node) {
		node.Tag = ""
	}
	for _, child := range node.Content {
		untagMergeKeys(child)
	}
}
