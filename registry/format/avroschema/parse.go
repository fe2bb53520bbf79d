package avroschema

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"kaas/internal/jsontree"
	"kaas/internal/limits"
)

// Parser reads a schema after those that it refers to, and keeps their named types. The zero value
// is ready. After an error it must not be used again.
type Parser struct {
	// AnyNames lets ParseStrict accept invalid names.
	AnyNames bool

	defined map[Name]*Type
	texts   int
	values  int
	types   int
}

// Parse accepts all that has one clear meaning, since a stored schema may come from any registry.
func (p *Parser) Parse(text string) (*Type, error) { return p.parse(text, false) }

// ParseStrict also refuses what Java's parser refuses, such as an invalid name or default.
func (p *Parser) ParseStrict(text string) (*Type, error) { return p.parse(text, true) }

// Clone returns a parser that goes on from the texts so far, and shares their types.
func (p *Parser) Clone() *Parser {
	clone := *p
	clone.defined = maps.Clone(p.defined)
	return &clone
}

// Names returns the set of names that the texts so far define.
func (p *Parser) Names() map[Name]bool {
	names := make(map[Name]bool, len(p.defined))
	for name := range p.defined {
		names[name] = true
	}
	return names
}

// HeapBytes estimates what the parsed types keep, without the contents of their strings.
func (p *Parser) HeapBytes() int64 {
	const valueBytes, typeBytes, namedBytes = 128, 96, 512
	return int64(valueBytes*p.values + typeBytes*p.types + namedBytes*len(p.defined))
}

// textParser is the state for one text.
type textParser struct {
	*Parser
	strict bool
	// ahead has the types that were used before their definition. Each is filled in when that comes.
	ahead      map[Name]*Type
	aheadOrder []Name
	redefined  *Type
	records    []*Type
}

func (p *Parser) parse(text string, strict bool) (*Type, error) {
	if p.defined == nil {
		p.defined = map[Name]*Type{}
	}
	tree, err := p.readJSON(text, strict)
	if err != nil {
		return nil, err
	}
	tp := textParser{Parser: p, strict: strict, ahead: map[Name]*Type{}}
	t, err := tp.typeOf(tree, "")
	if err != nil {
		return nil, err
	}
	p.texts++
	for _, name := range tp.aheadOrder {
		if tp.ahead[name] != nil {
			return nil, fmt.Errorf("the type %.200q is not defined", name)
		}
	}
	// Each use of a name means the last definition before it, which is unclear if uses can come first.
	if tp.redefined != nil && len(tp.aheadOrder) > 0 {
		return nil, errRedefined(tp.redefined.Name)
	}
	if strict {
		err = checkDefaults(tp.records)
	}
	return t, err
}

func errRedefined(name Name) error {
	return fmt.Errorf("the type %.200q is defined twice; use only its name the second time", name)
}

var primitives = [...]Type{{Kind: Null}, {Kind: Boolean}, {Kind: Int}, {Kind: Long},
	{Kind: Float}, {Kind: Double}, {Kind: Bytes}, {Kind: String}}

var errNoType = errors.New("a type is missing, or is not a name, a list or an object")

func (p *textParser) typeOf(v *jsontree.Value, namespace string) (*Type, error) {
	if v == nil {
		return nil, errNoType
	}
	switch v.Kind {
	case jsontree.String:
		return p.find(v.Text, namespace), nil
	case jsontree.Array:
		union, err := p.composite(Union, nil, namespace, v.Items...)
		if err == nil && p.strict {
			err = checkUnion(union)
		}
		return union, err
	case jsontree.Object:
		return p.object(v.Items, namespace)
	}
	return nil, errNoType
}

func (p *textParser) find(name, namespace string) *Type {
	if kind, ok := KindNamed(name); ok && kind.IsPrimitive() {
		return &primitives[kind]
	}
	full := Qualify(name, namespace)
	for _, t := range [...]*Type{p.defined[full], p.defined[Qualify(name, "")], p.ahead[full]} {
		if t != nil {
			return t
		}
	}
	p.types++
	p.ahead[full] = &Type{Kind: Record, Named: &Named{Name: full}}
	p.aheadOrder = append(p.aheadOrder, full)
	return p.ahead[full]
}

func (p *textParser) object(attributes []*jsontree.Value, namespace string) (*Type, error) {
	switch text(attributes, "type") {
	case "array":
		return p.composite(Array, attributes, namespace, jsontree.Find(attributes, "items"))
	case "map":
		return p.composite(Map, attributes, namespace, jsontree.Find(attributes, "values"))
	case "record", "error":
		return p.define(Record, attributes, namespace)
	case "enum":
		return p.define(Enum, attributes, namespace)
	case "fixed":
		return p.define(Fixed, attributes, namespace)
	}
	if p.strict && get(attributes, "type", jsontree.String) == nil {
		return nil, errors.New(`the attribute "type" of a schema is missing, or is not a string`)
	}
	t, err := p.typeOf(jsontree.Find(attributes, "type"), namespace)
	if err != nil {
		return nil, err
	}
	properties := typeProperties(t.Kind, attributes)
	if !t.Kind.IsPrimitive() || len(properties) == 0 { // only its definition gives a named type properties
		return t, nil
	}
	p.types++
	return &Type{Kind: t.Kind, Properties: properties}, nil
}

func (p *textParser) composite(kind Kind, attributes []*jsontree.Value, namespace string, parts ...*jsontree.Value) (_ *Type, err error) {
	p.types++
	t := &Type{Kind: kind, Parts: make([]*Type, len(parts)), Properties: typeProperties(kind, attributes)}
	for i, part := range parts {
		if t.Parts[i], err = p.typeOf(part, namespace); err != nil {
			return nil, err
		}
	}
	return t, nil
}

func (p *textParser) define(kind Kind, attributes []*jsontree.Value, namespace string) (*Type, error) {
	if own := get(attributes, "namespace", jsontree.String); own != nil {
		namespace = own.Text
	}
	name := Qualify(text(attributes, "name"), namespace)
	if name.Simple == "" || len(name.Namespace)+len(name.Simple) > limits.SchemaNameBytes {
		return nil, fmt.Errorf("a type's name is missing or has more than %d bytes", limits.SchemaNameBytes)
	}
	t, earlier := p.ahead[name], p.defined[name]
	delete(p.ahead, name)
	if t == nil {
		p.types++
		t = new(Type)
	}
	*t = Type{Kind: kind, Properties: typeProperties(kind, attributes),
		Named: &Named{Name: name, Doc: get(attributes, "doc", jsontree.String), Source: p.texts}}
	if earlier == nil {
		p.defined[name] = t // before its fields, which may refer to it
	}
	if err := p.fill(t, attributes); err != nil {
		return nil, locate(name.String(), err)
	}
	switch {
	case earlier == nil:
	case repeats(t, earlier):
		return earlier, nil
	case p.strict:
		return nil, errRedefined(name)
	default:
		p.defined[name] = t
		p.redefined = t
	}
	return t, nil
}

func (p *textParser) fill(t *Type, attributes []*jsontree.Value) error {
	aliases, err := p.aliases(attributes)
	if err != nil {
		return err
	}
	for _, alias := range aliases {
		t.Aliases = append(t.Aliases, Qualify(alias, t.Name.Namespace))
	}
	t.Aliases = withoutRepeats(t.Aliases)
	switch t.Kind {
	case Fixed:
		err = t.setSize(attributes)
	case Enum:
		err = t.setSymbols(attributes)
	default:
		err = p.setFields(t, attributes)
	}
	if err == nil && p.strict && !p.AnyNames {
		err = checkNames(t)
	}
	if err == nil && p.strict {
		err = checkDefinition(t, attributes)
	}
	return err
}

func (n *Named) setSize(attributes []*jsontree.Value) error {
	size, ok := integer(attributes, "size")
	if !ok || size < 0 {
		return errSize
	}
	n.SizeBytes = size
	return nil
}

var errSize = errors.New(`"size" is missing, or is not a valid number of bytes`)

func (n *Named) setSymbols(attributes []*jsontree.Value) error {
	symbols, ok := stringsOf(jsontree.Find(attributes, "symbols"))
	if !ok {
		return errors.New(`"symbols" is missing, or is not a list of strings`)
	}
	n.Symbols = symbols
	n.DefaultSymbol = get(attributes, "default", jsontree.String)
	n.Positions = make(map[string]int, len(symbols))
	for i, symbol := range slices.Backward(symbols) {
		n.Positions[symbol] = i
	}
	return nil
}

func (p *textParser) setFields(t *Type, attributes []*jsontree.Value) error {
	fields := get(attributes, "fields", jsontree.Array)
	if fields == nil {
		return errors.New(`"fields" is missing, or is not a list`)
	}
	p.records = append(p.records, t)
	t.IsError = text(attributes, "type") == "error"
	t.Fields = make([]Field, len(fields.Items))
	t.Positions = make(map[string]int, len(fields.Items))
	for i, field := range fields.Items {
		name := get(field.Items, "name", jsontree.String)
		if name == nil {
			return fmt.Errorf("field number %d is not an object with a name", i+1)
		}
		if _, taken := t.Positions[name.Text]; taken {
			return fmt.Errorf("it has the field %.200q twice", name.Text)
		}
		t.Positions[name.Text] = i
		t.Fields[i].Name = name.Text
		if err := p.setField(&t.Fields[i], field.Items, t.Name.Namespace); err != nil {
			return locate(fmt.Sprintf("%v.%.200s", t.Name, name.Text), err)
		}
	}
	return nil
}

func (p *textParser) setField(f *Field, attributes []*jsontree.Value, namespace string) (err error) {
	if f.Type, err = p.typeOf(jsontree.Find(attributes, "type"), namespace); err != nil {
		return err
	}
	if f.Aliases, err = p.aliases(attributes); err != nil {
		return err
	}
	f.Doc = get(attributes, "doc", jsontree.String)
	f.Properties = without(attributes, "name", "type", "doc", "default", "order", "aliases")
	f.Default = jsontree.Find(attributes, "default")
	if f.Default != nil && (f.Type.Kind == Float || f.Type.Kind == Double) {
		f.Default = unquotedFloat(f.Default)
	}
	switch order := strings.ToLower(text(attributes, "order")); {
	case order == "descending", order == "ignore":
		f.Order = order
	case p.strict && order != "ascending" && jsontree.Find(attributes, "order") != nil:
		return errors.New(`"order" is not ascending, descending or ignore`)
	}
	return nil
}

// unquotedFloat turns a number in quotes into a number. JSON has no other way to write NaN.
func unquotedFloat(v *jsontree.Value) *jsontree.Value {
	if v.Kind != jsontree.String {
		return v
	}
	if IsFloatName(v.Text) {
		return &jsontree.Value{Kind: jsontree.Number, Text: v.Text}
	}
	if f, err := strconv.ParseFloat(v.Text, 64); err == nil && json.Valid([]byte(v.Text)) {
		return &jsontree.Value{Kind: jsontree.Number, Text: javaDouble(f)}
	}
	return v
}

func (p *textParser) aliases(attributes []*jsontree.Value) ([]string, error) {
	list := jsontree.Find(attributes, "aliases")
	aliases, ok := stringsOf(list)
	if !ok && list != nil && p.strict {
		return nil, errors.New(`"aliases" is not a list of strings`)
	}
	return withoutRepeats(aliases), nil
}

func stringsOf(list *jsontree.Value) (texts []string, ok bool) {
	if list == nil || list.Kind != jsontree.Array {
		return nil, false
	}
	for _, item := range list.Items {
		if item.Kind != jsontree.String {
			return nil, false
		}
		texts = append(texts, item.Text)
	}
	return texts, true
}

func withoutRepeats[T comparable](list []T) []T {
	seen := map[T]bool{}
	return slices.DeleteFunc(list, func(item T) bool {
		repeated := seen[item]
		seen[item] = true
		return repeated
	})
}

// typeProperties drops the attributes of every kind, as Java does, even those that this one lacks.
func typeProperties(kind Kind, attributes []*jsontree.Value) []*jsontree.Value {
	properties := without(attributes,
		"type", "name", "namespace", "doc", "aliases", "fields", "symbols", "items", "values", "size")
	if kind == Enum {
		return without(properties, "default")
	}
	return properties
}

func without(members []*jsontree.Value, names ...string) (rest []*jsontree.Value) {
	for _, m := range members {
		if !slices.Contains(names, m.Name) {
			rest = append(rest, m)
		}
	}
	return rest
}

// placeError names the innermost type or field that is wrong.
type placeError struct {
	place string
	cause error
}

func (e *placeError) Error() string { return fmt.Sprintf("in %q: %v", e.place, e.cause) }
func (e *placeError) Unwrap() error { return e.cause }

func locate(place string, err error) error {
	if _, located := errors.AsType[*placeError](err); located {
		return err
	}
	return &placeError{place, err}
}
