package yamltext

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"kaas/internal/limits"
)

// All YAML is read here, in two steps that are each bounded. The library parses a document
// into nodes and leaves aliases unexpanded; the number of nodes is estimated from the text
// and checked first. Then a Reader turns the nodes into JSON values and pays for every
// alias from a budget. The library's own decoding of mappings is not used: it does not limit
// the bytes that aliases expand to, and its search for duplicate keys is quadratic.

// Reader reads the documents of one file. Its zero value has the whole budget.
type Reader struct {
	values     int // estimated, of all documents so far
	aliasBytes int
	unknownTag string // of the current document
	// Lists says that a document may be a List, and so as large as a file.
	Lists bool
	// PlainWords keeps y, no, on and the like as text, as YAML 1.2 does.
	PlainWords bool
}

// parse returns the root node of a document; nil for an empty one.
func (r *Reader) parse(text string) (*yaml.Node, error) {
	values := EstimateValues(text)
	if values > limits.YAMLDocumentValues && !r.Lists && !strings.Contains(text, "KafkaUser") {
		return nil, fmt.Errorf("YAML: about %d keys and values, and a document may have %d; split it, or move it out of the resources directory", values, limits.YAMLDocumentValues)
	}
	if r.values += values; r.values > limits.YAMLFileValues {
		return nil, fmt.Errorf("YAML: the file has more than %d keys and values; split it", limits.YAMLFileValues)
	}
	if err := checkUTF8(text); err != nil {
		return nil, err
	}
	if hasTagDirective(text) {
		return nil, errors.New("YAML: %TAG directives are not supported; remove that line")
	}
	decoder := yaml.NewDecoder(strings.NewReader(text))
	var document, next yaml.Node
	if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
		return nil, nil
	} else if err != nil {
		return nil, SyntaxError{syntaxError(text, err)}
	}
	// Without this check a second resource would be dropped in silence.
	if err := decoder.Decode(&next); !errors.Is(err, io.EOF) {
		return nil, errors.New("YAML: more text follows the end of the document; put a line --- before each document, and indent all of its top-level keys alike")
	}
	if len(document.Content) == 0 || document.Content[0].ShortTag() == "!!null" {
		return nil, nil
	}
	if document.Content[0].Kind != yaml.MappingNode {
		return nil, errors.New("a resource must be a mapping")
	}
	return document.Content[0], nil
}

// checkUTF8 comes before the parser, which would decode UTF-16 behind the other checks.
func checkUTF8(text string) error {
	number := 0
	for line := range strings.Lines(text) {
		number++
		if !utf8.ValidString(line) || strings.ContainsRune(line, 0) {
			return fmt.Errorf("YAML: line %d is not UTF-8: it has another encoding, damaged UTF-16, "+
				"or UTF-16 without a byte order mark; save the file as UTF-8", number)
		}
	}
	return nil
}

// hasTagDirective: the parser copies a directive's prefix into every node that uses it.
func hasTagDirective(text string) bool {
	for {
		before, after, found := strings.Cut(text, "%TAG")
		if !found {
			return false
		}
		if last, _ := utf8.DecodeLastRuneInString(before); before == "" || strings.ContainsRune("\n\r\u0085\u2028\u2029\ufeff", last) {
			return true
		}
		text = after
	}
}

// EstimateValues counts the punctuation that can introduce a node or a comment. The parser
// makes at most half as many nodes again. Punctuation within strings counts too.
func EstimateValues(text string) int {
	count, pairCounted, commentCounted := 0, false, false
	for i := range len(text) {
		if text[i] < ' ' || text[i] >= utf8.RuneSelf { // it may be a line break
			commentCounted = false
		}
		switch text[i] {
		case '{', ',':
			count, pairCounted = count+2, true
		case ':':
			if !pairCounted {
				count += 2
			}
			pairCounted = false
		case '?':
			count += 2
		case '[':
			count++
		case '#':
			if !commentCounted {
				count, commentCounted = count+1, true
			}
		case '-':
			if i+1 == len(text) || text[i+1] <= ' ' || text[i+1] >= utf8.RuneSelf {
				count++
			}
		}
	}
	return count
}

// SyntaxError is the error for text that is no YAML, as opposed to YAML that is no resource.
type SyntaxError struct{ error }

// syntaxError adds the likely cause where the parser's message does not give it.
func syntaxError(text string, err error) error {
	message := Clip(strings.TrimPrefix(err.Error(), "yaml: "), 2*ReportedNameBytes)
	if strings.Contains(message, "unknown anchor") { // its name may be a password
		return errors.New("YAML: an alias has no anchor; quote values that begin with *")
	}
	number := 0
	for line := range strings.Lines(text) {
		number++
		indent := line[:len(line)-len(strings.TrimLeft(line, " \t\u00a0"))]
		switch {
		case strings.HasPrefix(line, "%YAML 1.2"):
			return errors.New("YAML: manifests are YAML 1.1, as for kubectl; remove the line %YAML 1.2")
		case strings.HasPrefix(line, "<<<<<<<"):
			return fmt.Errorf("YAML: %s (line %d begins a merge conflict)", message, number)
		case strings.ContainsAny(indent, "\t\u00a0"):
			return fmt.Errorf("YAML: %s (line %d is indented with a tab or a no-break space; use spaces)", message, number)
		}
	}
	return errors.New("YAML: " + message)
}

// ReportedNameBytes is the length at which a name from a file is cut in a message.
const ReportedNameBytes = 100

// Clip shortens text from a file for a message.
func Clip(text string, maxBytes int) string {
	if len(text) <= maxBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxBytes], "") + "..."
}

// FirstWord cuts off what a slip may have joined to a name, as in password:value or by an indented line.
func FirstWord(name string) string {
	if end := strings.IndexAny(name, ":= \n"); end >= 0 {
		return name[:end+1] + "..."
	}
	return name
}

// unknownTagKey is the only key of the mapping that stands for a value with a tag such as !ENV. Another
// tool was meant to replace that value, so its text must not be taken for it.
const unknownTagKey = "unknown YAML tag"

// UnknownTagOf returns the tag that a value of a tree stands for.
func UnknownTagOf(value any) (tag string, tagged bool) {
	mapping, _ := value.(map[string]any)
	tag, tagged = mapping[unknownTagKey].(string)
	return tag, tagged
}

// convert returns a node as JSON values. Nothing in the result is shared.
func (r *Reader) convert(node *yaml.Node, depth int, aliased bool) (any, error) {
	if depth > limits.YAMLDepth {
		return nil, fmt.Errorf("YAML: line %d: nested more than %d levels deep, or an anchor contains itself", node.Line, limits.YAMLDepth)
	}
	if aliased {
		if r.aliasBytes += limits.YAMLAliasValueBytes + len(node.Value); r.aliasBytes > limits.YAMLAliasBytes {
			return nil, fmt.Errorf("YAML: line %d: the aliases of the file expand to more than %d bytes; use fewer of them, or split the file", node.Line, limits.YAMLAliasBytes)
		}
	}
	if tag := node.Tag; len(tag) > 1 && tag[0] == '!' && tag[1] != '!' {
		if node.Value == "" && len(node.Content) == 0 { // it may be a password without quotes
			tag = "!..."
		}
		r.unknownTag = cmp.Or(r.unknownTag, Clip(tag, ReportedNameBytes))
		return map[string]any{unknownTagKey: Clip(tag, ReportedNameBytes)}, nil
	}
	switch node.Kind {
	case yaml.AliasNode:
		return r.convert(node.Alias, depth+1, true)
	case yaml.MappingNode:
		return r.mapping(node, depth, aliased)
	case yaml.SequenceNode:
		items := make([]any, len(node.Content))
		for i, item := range node.Content {
			var err error
			if items[i], err = r.convert(item, depth+1, aliased); err != nil {
				return nil, err
			}
		}
		return items, nil
	}
	if r.PlainWords && node.ShortTag() == "!!str" {
		return node.Value, nil
	}
	return scalarValue(node)
}

// mapping applies merge keys (<<) as YAML defines them: the mapping's own keys win, then
// those of the first merged mapping.
func (r *Reader) mapping(node *yaml.Node, depth int, aliased bool) (map[string]any, error) {
	out := make(map[string]any, len(node.Content)/2)
	var merged []any
	for i := 0; i+1 < len(node.Content); i += 2 {
		keyNode := node.Content[i]
		value, err := r.convert(node.Content[i+1], depth+1, aliased)
		if err != nil {
			return nil, err
		}
		if isMergeKey(keyNode) {
			if list, ok := value.([]any); ok {
				merged = append(merged, list...)
			} else {
				merged = append(merged, value)
			}
			continue
		}
		key, err := r.key(keyNode, depth+1, aliased)
		if err != nil {
			return nil, err
		}
		if _, twice := out[key]; twice {
			return nil, fmt.Errorf("YAML: line %d: key %q is given twice; remove one, or put a line --- between two documents", keyNode.Line, Clip(FirstWord(key), ReportedNameBytes))
		}
		out[key] = value
	}
	for _, value := range merged {
		defaults, ok := value.(map[string]any)
		if !ok {
			return nil, fmt.Errorf("YAML: line %d: << needs a mapping or a list of mappings", node.Line)
		}
		for key, value := range defaults {
			if _, set := out[key]; !set {
				out[key] = value
			}
		}
	}
	return out, nil
}

func isMergeKey(node *yaml.Node) bool {
	return node.Kind == yaml.ScalarNode && node.Value == "<<" && node.ShortTag() == "!!merge"
}

func (r *Reader) key(node *yaml.Node, depth int, aliased bool) (string, error) {
	value, err := r.convert(node, depth, aliased)
	switch key := value.(type) {
	case string:
		return key, err
	case bool, json.Number:
		return fmt.Sprint(key), err
	case AmbiguousNumber:
		return key.Value.String(), err
	}
	if err == nil {
		err = fmt.Errorf("YAML: line %d: a key must be text; if this is a template, render it first", node.Line)
	}
	return "", err
}

// scalarValue resolves a scalar as kubectl does, by YAML 1.1: yes and off are booleans,
// and dates stay text.
func scalarValue(node *yaml.Node) (any, error) {
	tag := node.ShortTag()
	if tag == "!!bool" || tag == "!!str" && node.Style == 0 {
		switch node.Value {
		case "y", "Y", "yes", "Yes", "YES", "on", "On", "ON":
			return true, nil
		case "n", "N", "no", "No", "NO", "off", "Off", "OFF":
			return false, nil
		}
	}
	if tag == "!!str" {
		return node.Value, nil
	}
	var value any
	if err := node.Decode(&value); err != nil {
		return nil, fmt.Errorf("YAML: line %d: the value is not a %s", node.Line, Clip(tag, ReportedNameBytes))
	}
	switch v := value.(type) {
	case time.Time:
		return node.Value, nil
	case float64:
		if math.IsInf(v, 0) || math.IsNaN(v) {
			return node.Value, nil // JSON has no such number, and no field takes one
		}
	case int, int64, uint64:
	default:
		return value, nil
	}
	text, err := json.Marshal(value)
	if number := json.Number(text); err == nil && isAmbiguous(node.Value, number) {
		return AmbiguousNumber{node.Value, number}, nil
	}
	return json.Number(text), err
}

// AmbiguousNumber is a number that YAML reads as less than its author may think: 0600000
// is octal, and 600.000 is 600.
type AmbiguousNumber struct {
	Written string
	Value   json.Number
}

// MarshalJSON implements json.Marshaler.
func (n AmbiguousNumber) MarshalJSON() ([]byte, error) { return []byte(n.Value), nil }

var ambiguousSpelling = regexp.MustCompile(`^(0[0-7_]+|[1-9][0-9]{0,2}\.000)$`)

func isAmbiguous(written string, value json.Number) bool {
	if written == value.String() || !ambiguousSpelling.MatchString(written) {
		return false
	}
	n, err := strconv.ParseUint(value.String(), 10, 64)
	return err == nil && (n > 7 || n > 1 && written[0] != '0') // 07 is 7 either way, and 1.000 may be a ratio
}
