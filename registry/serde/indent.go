package serde

import (
	"bytes"
	"encoding/json"

	"kaas/internal/jsontree"
	"kaas/internal/limits"
)

// Indented returns an Avro or JSON schema with one member a line. Text that is not JSON, or that is
// nested so deeply that it would grow beyond all use, stays as it is.
func Indented(text string) string {
	data := []byte(text)
	var indented bytes.Buffer
	if IndentedBytes(data) > 4*limits.RegistrySchemaBytes || json.Indent(&indented, data, "", "  ") != nil {
		return text
	}
	return indented.String()
}

// IndentedBytes estimates the size of a JSON text after indentation, without building it.
func IndentedBytes(data []byte) int {
	size, depth := len(data), 0
	for i := 0; i < len(data); i++ {
		switch b := data[i]; {
		case b == '"':
			i = jsontree.StringEnd(data, i) - 1
		case b == '[' || b == '{':
			depth++
			size += 4 * depth
		case b == ']' || b == '}':
			depth--
		case b == ',':
			size += 2 * depth
		}
	}
	return size
}
