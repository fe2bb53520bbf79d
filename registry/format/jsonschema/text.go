package jsonschema

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"unicode/utf8"

	"kaas/internal/jsontree"
	"kaas/registry/format/jsondialect"
)

// compactText removes the spaces between values, and escapes strings as Java's registry does. A string
// with half of a surrogate pair, which patterns use for ranges, stays as it is. Go cannot decode it
// without loss.
func compactText(text string) (compact string, lossless bool, err error) {
	if !utf8.ValidString(text) {
		return "", false, errors.New("it is not UTF-8")
	}
	var buffer bytes.Buffer
	if err := json.Compact(&buffer, []byte(text)); err != nil {
		return "", false, explainSyntax([]byte(text))
	}
	lossless = true
	result := make([]byte, 0, buffer.Len())
	for rest := buffer.Bytes(); ; {
		start := bytes.IndexByte(rest, '"')
		if start < 0 {
			return string(append(result, rest...)), lossless, nil
		}
		result = append(result, rest[:start]...)
		literal := rest[start:jsontree.StringEnd(rest, start)]
		rest = rest[start+len(literal):]
		var decoded string
		switch {
		case !bytes.Contains(literal, []byte(`\`)):
			result = append(result, literal...)
		case json.Unmarshal(literal, &decoded) == nil && !strings.ContainsRune(decoded, utf8.RuneError):
			result = jsontree.AppendString(result, decoded)
		default:
			result = append(result, literal...)
			lossless = false
		}
	}
}

// asJavaPrints unifies the numbers that Java may print in another notation. An integer stays apart from
// the same value with a fraction, as it does there.
func asJavaPrints(literal string) string {
	if !strings.ContainsAny(literal, ".eE") {
		return literal
	}
	return jsontree.CanonicalNumber(literal) + "."
}

// explainSyntax names the line of an error. json.Compact does not report the offset.
func explainSyntax(text []byte) error {
	err := jsontree.Locate(text, json.Unmarshal(text, new(json.RawMessage)))
	if errors.Is(err, jsontree.ErrTooDeep) {
		return jsondialect.TooDeep()
	}
	return err
}

// canonicalValue takes a value that the library has decoded.
func canonicalValue(value any) string { return jsondialect.Tree(value).Canonical() }
