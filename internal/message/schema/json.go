package schema

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/dlclark/regexp2"
	"github.com/santhosh-tekuri/jsonschema/v6"
)

const (
	// jsonRootURL is what relative references are resolved against in a schema without an id.
	jsonRootURL = "registry://schemas/"
	// patternTimeout ends a match that backtracks without end.
	patternTimeout = 2 * time.Second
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
	v := &jsonValidator{bundle: c.bundle}
	// Draft 7 is the registry's default. A schema that names no draft may also be older.
	err := v.compile(jsonschema.Draft7)
	if err != nil && v.compile(jsonschema.Draft4) != nil {
		return nil, fmt.Errorf("the schema cannot be used: %.500s", oneLine(err.Error()))
	}
	appendPayload := func(dst, text []byte) ([]byte, error) {
		return append(dst, bytes.TrimSpace(text)...), v.validate(text)
	}
	return &Encoder{appendPayload: appendPayload}, nil
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// jsonValidator checks one value at a time.
type jsonValidator struct {
	*bundle
	schema *jsonschema.Schema
	// undecided is the failure of a pattern, for which the library has no result.
	undecided error
}

// jsonFormats stay annotations in all drafts, as the newer drafts say. Validators disagree on them.
const jsonFormats = `date date-time duration email hostname ipv4 ipv6 iri iri-reference json-pointer period
	relative-json-pointer semver time uri uri-reference uri-template uuid`

func (v *jsonValidator) compile(defaultDraft *jsonschema.Draft) error {
	compiler := jsonschema.NewCompiler()
	compiler.DefaultDraft(defaultDraft)
	compiler.UseLoader(v)
	compiler.UseRegexpEngine(v.compilePattern)
	for name := range strings.FieldsSeq(jsonFormats) {
		compiler.RegisterFormat(&jsonschema.Format{Name: name, Validate: func(any) error { return nil }})
	}
	root, err := v.parseSchema(v.root.Schema)
	if err != nil {
		return err
	}
	if err := compiler.AddResource(jsonRootURL, root); err != nil {
		return err
	}
	v.schema, err = compiler.Compile(jsonRootURL)
	return err
}

func (v *jsonValidator) validate(text []byte) error {
	parsed, err := parseJSON(text)
	if err != nil {
		return err
	}
	tree := parsed.tree(func(scalar *jsonValue) any {
		if scalar.kind == jsonString {
			return scalar.text
		}
		_, tooLong := parseDecimal(scalar.text) // the library computes with all digits
		err = cmp.Or(err, tooLong)
		return json.Number(scalar.text)
	})
	if err != nil {
		return err
	}
	v.undecided = nil
	err = v.schema.Validate(tree)
	if err == nil || v.undecided != nil {
		return v.undecided
	}
	_, causes, _ := strings.Cut(err.Error(), "\n- ") // the first line only names jsonRootURL
	return errors.New(oneLine(cmp.Or(causes, err.Error())))
}

// Load takes a schema from the references, and never from its URL. A reference's name is the URL or
// an end of it. The longest wins, so that id.json is not taken for user/id.json.
func (v *jsonValidator) Load(location string) (any, error) {
	unescaped, err := url.PathUnescape(location)
	if err != nil {
		return nil, err
	}
	var text string
	longest := 0
	for i, r := range v.references {
		if location == pinnedURL(i) {
			return v.parseSchema(r.text)
		}
		name, _, _ := strings.Cut(r.name, "#")
		end := "/" + strings.TrimLeft(name, "./")
		if len(end) > longest && (strings.HasSuffix("/"+location, end) || strings.HasSuffix("/"+unescaped, end)) {
			text = r.text
			longest = len(end)
		}
	}
	if longest == 0 {
		return nil, errors.New("it is not among the schema's references")
	}
	return v.parseSchema(text)
}

// compilePattern prefers Go's engine, which takes linear time. Lookaround and backreferences need the other.
func (v *jsonValidator) compilePattern(pattern string) (jsonschema.Regexp, error) {
	if linear, err := regexp.Compile(pattern); err == nil {
		return linear, nil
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
