package yamltext

import (
	"fmt"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"
)

// ReadableFromJSON is FromJSON for output that people read and edit. Text of several lines becomes a
// block scalar, and characters that could steer a terminal are escaped.
func ReadableFromJSON(raw []byte) (string, error) {
	node, err := nodeFromJSON(raw)
	if err != nil {
		return "", err
	}
	preferBlocks(node)
	text, err := encodeNode(node, 2)
	if err != nil {
		return "", err
	}
	var escaped strings.Builder
	for _, r := range text {
		if isInvisible(r) { // only a scalar in double quotes has such a character
			fmt.Fprintf(&escaped, `\U%08X`, r)
		} else {
			escaped.WriteRune(r)
		}
	}
	return escaped.String(), nil
}

func isInvisible(r rune) bool { return r != '\n' && r != '\t' && !unicode.IsGraphic(r) }

// preferBlocks leaves the quotes on text that begins with white space or ends in an empty line. The
// library does not write every such block so that it reads the same.
func preferBlocks(node *yaml.Node) {
	for i, child := range node.Content {
		if node.Kind != yaml.MappingNode || i%2 == 1 {
			preferBlocks(child)
		}
	}
	text := node.Value
	if strings.Contains(text, "\n") && !strings.ContainsFunc(text, isInvisible) &&
		strings.TrimLeft(text, " \t\n") == text && !strings.HasSuffix(text, "\n\n") {
		node.Style = yaml.LiteralStyle
	}
}
