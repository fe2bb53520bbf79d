package serde

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dlclark/regexp2"
	"github.com/santhosh-tekuri/jsonschema/v6"

	"kaas/internal/boundedregex"
	"kaas/internal/jsontree"
	"kaas/registry/format/jsondialect"
)

const (
	// patternTimeout ends a match that backtracks without end.
	patternTimeout = 2 * time.Second
	// linearPatternParts is the size of all patterns that Go's engine compiles for one schema. It
	// expands counted repetitions, and needs about 200 bytes for each part.
	linearPatternParts = 200_000
)

// jsonCodec needs the schema only to validate what is produced.
type jsonCodec struct{ *bundle }

func (jsonCodec) decode(payload []byte) (Decoded, error) {
	var compact bytes.Buffer
	err := json.Compact(&compact, payload)
	return Decoded{Format: "json", JSON: compact.Bytes()}, err
}

func (c jsonCodec) memoryBytes() int { return c.sizeBytes }

func (c jsonCodec) encoder(string) (*Encoder, error) {
	v, err := newJSONValidator(c.bundle)
	if err != nil {
		return nil, err
	}
	write := func(dst, text []byte, parsed *jsontree.Value) ([]byte, error) {
		dst = append(dst, bytes.TrimSpace(text)...)
		if v.usual.accepts(parsed) {
			return dst, nil
		}
		return dst, v.validate(parsed)
	}
	return &Encoder{write: write}, nil
}

func newJSONValidator(b *bundle) (*jsonValidator, error) {
	v := &jsonValidator{}
	source := jsondialect.Source{Text: b.root.Schema, References: b.references, Patterns: v.compilePattern}
	compiled, err := jsondialect.Compile(source)
	if err != nil {
		return nil, fmt.Errorf("the schema cannot be used: %.500s", oneLine(err.Error()))
	}
	v.schema = compiled.Root
	v.usual = usualSchemas{}.of(compiled.Root)
	return v, nil
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// jsonValidator checks one value at a time.
type jsonValidator struct {
	schema *jsonschema.Schema
	usual  *usualSchema
	// undecided is the failure of a pattern, for which the library has no result.
	undecided error
	// linearParts counts towards linearPatternParts.
	linearParts int
}

func (v *jsonValidator) validate(parsed *jsontree.Value) (err error) {
	tree := parsed.Native(func(scalar *jsontree.Value) any {
		if scalar.Kind == jsontree.String {
			return scalar.Text
		}
		_, tooLong := parseDecimal(scalar.Text) // the library computes with all digits
		err = cmp.Or(err, tooLong)
		return json.Number(scalar.Text)
	})
	if err != nil {
		return err
	}
	v.undecided = nil
	err = v.schema.Validate(tree)
	if err == nil || v.undecided != nil {
		return v.undecided
	}
	_, causes, _ := strings.Cut(err.Error(), "\n- ") // the first line only names the root's URL
	return errors.New(oneLine(cmp.Or(causes, err.Error())))
}

// compilePattern prefers Go's engine, which takes linear time. Lookaround and backreferences need the other,
// and so do patterns that would take too much memory.
func (v *jsonValidator) compilePattern(pattern string) (jsonschema.Regexp, error) {
	if v.linearParts < linearPatternParts {
		if linear, err := boundedregex.CompileSearch(pattern); err == nil {
			v.linearParts += linear.Size
			return linear.Regexp, nil
		}
	}
	compiled, err := regexp2.Compile(pattern, regexp2.ECMAScript|regexp2.Unicode)
	if err != nil {
		return nil, err
	}
	compiled.MatchTimeout = patternTimeout
	return backtrackingPattern{compiled, v}, nil
}

type backtrackingPattern struct {
	*regexp2.Regexp
	validator *jsonValidator
}

// MatchString implements jsonschema.Regexp.
func (p backtrackingPattern) MatchString(text string) bool {
	if p.validator.undecided != nil {
		return false
	}
	found, err := p.Regexp.MatchString(text)
	if err != nil {
		p.validator.undecided = fmt.Errorf("the pattern %.100q takes more than %v", p.String(), patternTimeout)
	}
	return found
}
