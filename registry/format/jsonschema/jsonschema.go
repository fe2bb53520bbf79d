// Package jsonschema is the JSON Schema format of the schema registry. It reads drafts 4 to 2020-12,
// and judges whether one schema accepts all values of another.
//
// Parse compiles the schema with jsondialect, which first counts what would make the library slow. It
// keeps a graph that is the same for all drafts (graph.go). CanRead compares two graphs (compare.go).
package jsonschema

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	library "github.com/santhosh-tekuri/jsonschema/v6"

	"kaas/internal/jsontree"
	"kaas/internal/text"
	"kaas/registry/format"
	"kaas/registry/format/jsondialect"
)

// schemaBytes is the heap of a schema besides its texts and its graph.
const schemaBytes = 256

type schema struct {
	text, normalized, lookupKey string
	// content is the text with one notation for numbers, since Java's registry prints 1e-7 as 1E-7.
	content string
	// graph is nil for a stored schema that cannot be compared, and unusable says why.
	graph    *graph
	unusable error
	// sources is a digest of the texts of the schema and its references.
	sources [sha256.Size]byte
	// references are kept for Checker.
	references []format.Reference
}

// Parse reads a JSON Schema. One that is not new only has to be a JSON object or a boolean, because
// another registry may have been less strict, or may have fetched a $ref. CanRead reports its flaws.
func Parse(in format.Input) (format.Schema, error) {
	s, err := parseText(text.TrimMark(in.Text))
	if err != nil {
		return nil, err
	}
	source := jsondialect.Source{Text: s.text, References: in.References, Patterns: checkPattern,
		Admit: jsondialect.NewCensus}
	s.references = in.References
	sources := sha256.New()
	sources.Write([]byte(s.lookupKey))
	for _, r := range in.References {
		sources.Write(fmt.Appendf(nil, "%q %d %s", r.Name, len(r.Text), r.Text))
	}
	sources.Sum(s.sources[:0])
	compiled, err := jsondialect.Compile(source)
	if err == nil {
		s.graph, err = buildGraph(compiled)
	}
	if err != nil {
		s.unusable = explain(err)
	}
	if in.New && s.unusable != nil {
		return nil, s.unusable
	}
	return s, nil
}

// parseText returns a schema that has only its texts.
func parseText(text string) (*schema, error) {
	compact, lossless, err := compactText(text)
	if err != nil {
		return nil, err
	}
	if compact[0] != '{' && compact != "true" && compact != "false" {
		return nil, fmt.Errorf("a JSON Schema is an object, true or false, and this is %.40s", compact)
	}
	s := &schema{text: compact, normalized: compact, content: compact}
	key := compact
	if lossless {
		tree, err := jsontree.ParseLenient([]byte(compact), nil)
		if err != nil {
			return nil, err
		}
		if sorted := string(tree.Append(nil, jsontree.Style{Sorted: true})); sorted != compact {
			s.normalized = sorted
		}
		if content := string(tree.Append(nil, jsontree.Style{Number: asJavaPrints})); content != compact {
			s.content = content
		}
		key = tree.Canonical() // clients parse a schema and print its numbers in their own way
	}
	digest := sha256.Sum256([]byte(key))
	s.lookupKey = hex.EncodeToString(digest[:])
	return s, nil
}

// explain shortens an error of the library to one line that keeps nothing of the schema alive.
func explain(err error) error {
	if errors.Is(err, format.ErrTooComplex) {
		return err
	}
	where := ""
	if invalid, ok := errors.AsType[*library.SchemaValidationError](err); ok {
		where = invalid.URL + " "
		err = invalid.Err
		if causes, ok := errors.AsType[*library.ValidationError](err); ok {
			err = deepestCause(causes)
		}
	}
	text := strings.ReplaceAll(fmt.Sprintf("%.200s%.600v", where, err), jsondialect.RootURL, "")
	return errors.New("it is not a valid JSON Schema: " + strings.Join(strings.Fields(strings.TrimPrefix(text, "# ")), " "))
}

// deepestCause picks the most specific complaint, and the same one each time.
func deepestCause(err *library.ValidationError) *library.ValidationError {
	var deepest *library.ValidationError
	for _, cause := range err.Causes {
		cause = deepestCause(cause)
		if deepest == nil || len(cause.InstanceLocation) > len(deepest.InstanceLocation) ||
			len(cause.InstanceLocation) == len(deepest.InstanceLocation) &&
				slices.Compare(cause.InstanceLocation, deepest.InstanceLocation) < 0 {
			deepest = cause
		}
	}
	if deepest == nil {
		return err
	}
	return deepest
}

func (s *schema) Text() string       { return s.text }
func (s *schema) Normalized() string { return s.normalized }

func (s *schema) AsSenderCounts(format.Sender) string { return s.Text() }
func (s *schema) Identity() string                    { return s.text }
func (s *schema) LookupKey() string                   { return s.lookupKey }

func (s *schema) Variants() format.Variants { return format.Variants{Content: s.content} }

// Formatted returns the text, since JSON Schema has no other form.
func (s *schema) Formatted(string) (string, error) { return s.text, nil }

// Fields also looks into the parts of the root, since keywords of several kinds make it an allOf.
func (s *schema) Fields() (names []string) {
	if s.graph == nil {
		return nil
	}
	for _, n := range append([]*node{s.graph.root}, s.graph.root.parts...) {
		if n.object == nil || n != s.graph.root && s.graph.root.kind == kindNot {
			continue
		}
		for _, property := range n.object.properties {
			names = append(names, property.name)
		}
	}
	return names
}

func (s *schema) Bytes() int64 {
	sizeBytes := int64(schemaBytes + len(s.text) + len(s.normalized))
	for _, r := range s.references {
		sizeBytes += int64(entryBytes + len(r.Name) + len(r.Text))
	}
	if s.content != s.text {
		sizeBytes += int64(len(s.content))
	}
	if s.graph != nil {
		sizeBytes += s.graph.sizeBytes
	}
	return sizeBytes
}

func (s *schema) CanRead(other format.Schema, o format.CheckOptions) (format.Verdict, error) {
	writer, ok := other.(*schema)
	if !ok {
		return format.Verdict{}, errors.New("the writer is not a JSON Schema")
	}
	for _, side := range []*schema{s, writer} {
		if side.unusable != nil {
			return format.Verdict{}, fmt.Errorf("a stored schema cannot be compared, so delete that version "+
				"or set the compatibility level NONE: %w", side.unusable)
		}
	}
	if s.sources == writer.sources {
		return format.Verdict{}, nil
	}
	out, err := canRead(s.graph, writer.graph, o)
	if err != nil {
		return format.Verdict{}, err
	}
	if (s.graph.dynamic || writer.graph.dynamic) && out.severity == clean {
		out.warn("DYNAMIC_REFERENCE_NOT_CHECKED", step{}, "The reader and the writer were compared as if "+
			"each $dynamicRef and $recursiveRef were a $ref")
	}
	return out.verdict(), nil
}
