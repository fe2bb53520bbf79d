package avro

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"kaas/internal/jsontree"
	"kaas/internal/limits"
	"kaas/registry/format"
	"kaas/registry/format/avroschema"
)

// style says how a text differs from that of Java's Schema.toString.
type style struct {
	// sorted orders properties, aliases and the members of objects by name.
	sorted bool
	// normal adds the rest of Confluent's normalization, as far as it keeps a schema's meaning. It drops
	// the empty doc of a type, prints an error as a record, a logical type before the other properties,
	// and a default with the precision of its type.
	normal bool
	// forLookup drops the property that Java's code generator adds to strings and maps. It also drops
	// what Confluent's normalization loses: the other defaults of a union that begins with null.
	forLookup bool
	// forValues drops docs, the values of fields' defaults, and properties that give values no meaning.
	forValues bool
	// resolved prints the definitions of referenced types, which otherwise stay names.
	resolved bool
}

type printer struct {
	style
	of  *schema
	out []byte
	// printed and printedNames have the types that out defines.
	printed      map[*avroschema.Type]bool
	printedNames map[avroschema.Name]bool
	// depth counts the open arrays and objects.
	depth, deepest int
}

func (s *schema) print(how style) (string, error) {
	p := printer{style: how, of: s, out: make([]byte, 0, len(s.text)),
		printed: map[*avroschema.Type]bool{}, printedNames: map[avroschema.Name]bool{}}
	p.schema(s.root, "")
	if p.deepest > limits.AvroNesting {
		return "", fmt.Errorf("%w: its JSON is nested more than %d levels deep", format.ErrTooComplex, limits.AvroNesting)
	}
	return string(p.out), nil
}

// separate adds the comma before an item that is not the first.
func (p *printer) separate() {
	if len(p.out) == 0 {
		return
	}
	if last := p.out[len(p.out)-1]; last != '[' && last != '{' && last != ':' {
		p.out = append(p.out, ',')
	}
}

func (p *printer) open(bracket byte) {
	p.separate()
	p.out = append(p.out, bracket)
	p.depth++
	p.deepest = max(p.deepest, p.depth)
}

func (p *printer) close(bracket byte) {
	p.out = append(p.out, bracket)
	p.depth--
}

func (p *printer) text(text string) {
	p.separate()
	p.out = jsontree.AppendString(p.out, text)
}

func (p *printer) key(name string) {
	p.text(name)
	p.out = append(p.out, ':')
}

func (p *printer) textMember(name, text string) {
	p.key(name)
	p.text(text)
}

// member prints nothing for nil.
func (p *printer) member(name string, v *jsontree.Value) {
	if v != nil && (!p.forValues || name != "doc") {
		p.key(name)
		how := avroschema.JavaStyle
		how.Sorted = p.sorted
		p.out = v.Append(p.out, how)
		p.deepest = max(p.deepest, p.depth+v.Depth())
	}
}

func (p *printer) list(name string, texts []string) {
	p.key(name)
	p.open('[')
	for _, text := range texts {
		p.text(text)
	}
	p.close(']')
}

func (p *printer) aliases(aliases []string) {
	if len(aliases) == 0 {
		return
	}
	if p.sorted {
		aliases = slices.Sorted(slices.Values(aliases))
	}
	p.list("aliases", aliases)
}

func (p *printer) isDropped(property *jsontree.Value) bool {
	if p.forValues {
		return !avroschema.DefinesLogicalType(property.Name)
	}
	return p.forLookup && property.Name == "avro.java.string"
}

// properties prints those with the names in first before the others.
func (p *printer) properties(properties []*jsontree.Value, first ...string) {
	if p.sorted {
		properties = jsontree.SortedByName(properties)
	}
	for _, name := range first {
		p.member(name, jsontree.Find(properties, name))
	}
	for _, property := range properties {
		if !p.isDropped(property) && !slices.Contains(first, property.Name) {
			p.member(property.Name, property)
		}
	}
}

// leading names the properties that the normal form has first. They are those of a logical type that
// Java knows.
func (p *printer) leading(t *avroschema.Type) []string {
	if !p.normal {
		return nil
	}
	name, _ := t.LogicalNames()
	decimal, isDecimal := t.Decimal()
	switch {
	case name == "decimal" && isDecimal && decimal.Scale != 0:
		return []string{"logicalType", "precision", "scale"}
	case name == "decimal" && isDecimal:
		return []string{"logicalType", "precision"}
	case name == "uuid", t.Time() != nil, encodingOf(t) != "":
		return []string{"logicalType"}
	}
	return nil
}

func (p *printer) schema(t *avroschema.Type, namespace string) {
	isPlain := len(t.Properties) == 0 || len(t.Properties) == 1 && p.isDropped(t.Properties[0])
	switch {
	case p.deepest > limits.AvroNesting:
		// print returns an error.
	case t.Named != nil && (p.printed[t] || t.Source != p.of.source && !p.resolved):
		p.text(p.reference(t.Name, namespace))
	case t.Named != nil:
		p.definition(t, namespace)
	case t.Kind == avroschema.Union:
		p.open('[')
		for _, branch := range t.Parts {
			p.schema(branch, namespace)
		}
		p.close(']')
	case t.Kind.IsPrimitive() && isPlain:
		p.text(t.Kind.String())
	default:
		p.unnamedObject(t, namespace)
	}
}

func (p *printer) unnamedObject(t *avroschema.Type, namespace string) {
	p.open('{')
	p.textMember("type", t.Kind.String())
	switch t.Kind {
	case avroschema.Array:
		p.key("items")
		p.schema(t.Parts[0], namespace)
	case avroschema.Map:
		p.key("values")
		p.schema(t.Parts[0], namespace)
	}
	p.properties(t.Properties, p.leading(t)...)
	p.close('}')
}

// reference spells the name of a type for a use within the namespace. Java prints a name without
// a namespace as it is, even where that would be read as another type. Only there it gets a dot.
func (p *printer) reference(name avroschema.Name, namespace string) string {
	if name.Namespace != "" {
		return relative(name, namespace)
	}
	kind, isKind := avroschema.KindNamed(name.Simple)
	inner := avroschema.Qualify(name.Simple, namespace)
	if isKind && kind.IsPrimitive() || inner != name && p.isKnown(inner) {
		return "." + name.Simple
	}
	return name.Simple
}

// isKnown reports whether a parser knows the name at the end of out.
func (p *printer) isKnown(name avroschema.Name) bool {
	return p.printedNames[name] || !p.resolved && p.of.imported[name]
}

// relative leaves out the namespace where a parser would add it again.
func relative(name avroschema.Name, namespace string) string {
	_, isKind := avroschema.KindNamed(name.Simple)
	if name.Namespace == namespace && (!isKind || namespace == "") {
		return name.Simple
	}
	return name.Namespace + "." + name.Simple
}

func (p *printer) definition(t *avroschema.Type, namespace string) {
	p.printed[t] = true
	p.printedNames[t.Name] = true
	p.open('{')
	kind := t.Kind.String()
	if t.IsError && !p.normal {
		kind = "error"
	}
	p.textMember("type", kind)
	p.textMember("name", t.Name.Simple)
	if t.Name.Namespace != namespace {
		p.textMember("namespace", t.Name.Namespace)
	}
	if t.Doc != nil && (t.Doc.Text != "" || !p.normal) {
		p.member("doc", t.Doc)
	}
	switch t.Kind {
	case avroschema.Fixed:
		p.key("size")
		p.out = strconv.AppendInt(p.out, int64(t.SizeBytes), 10)
	case avroschema.Enum:
		p.list("symbols", t.Symbols)
		p.member("default", t.DefaultSymbol)
	default:
		p.fields(t)
	}
	p.properties(t.Properties, p.leading(t)...)
	aliases := make([]string, len(t.Aliases))
	for i, alias := range t.Aliases {
		aliases[i] = relative(alias, t.Name.Namespace)
	}
	p.aliases(aliases)
	p.close('}')
}

func (p *printer) fields(record *avroschema.Type) {
	p.key("fields")
	p.open('[')
	for _, field := range record.Fields {
		p.open('{')
		p.textMember("name", field.Name)
		p.key("type")
		p.schema(field.Type, record.Name.Namespace)
		p.member("doc", field.Doc)
		p.member("default", p.defaultOf(field))
		if field.Order != "" {
			p.textMember("order", field.Order)
		}
		p.aliases(field.Aliases)
		p.properties(field.Properties)
		p.close('}')
	}
	p.close(']')
}

func (p *printer) defaultOf(field avroschema.Field) *jsontree.Value {
	switch {
	case field.Default != nil && p.forValues:
		return &jsontree.Value{Kind: jsontree.Null}
	case field.Default == nil || !p.normal:
		return field.Default
	case p.forLookup && firstBranch(field.Type).Kind == avroschema.Null && field.Default.Kind != jsontree.Null:
		return nil
	}
	return withFloats(field.Default, field.Type)
}

// firstBranch returns the type by which Java reads a default.
func firstBranch(t *avroschema.Type) *avroschema.Type {
	if t.Kind == avroschema.Union && len(t.Parts) > 0 {
		return t.Parts[0]
	}
	return t
}

// withFloats returns a copy of a default in which each float or double is written as one.
func withFloats(v *jsontree.Value, t *avroschema.Type) *jsontree.Value {
	t = firstBranch(t)
	typed := *v
	if v.Kind == jsontree.Number && (t.Kind == avroschema.Float || t.Kind == avroschema.Double) {
		typed.Text = floatLiteral(v.Text, t.Kind)
	}
	typed.Items = slices.Clone(v.Items)
	for i, item := range v.Items {
		switch t.Kind {
		case avroschema.Array, avroschema.Map:
			typed.Items[i] = withFloats(item, t.Parts[0])
		case avroschema.Record:
			if at, ok := t.Positions[item.Name]; ok {
				typed.Items[i] = withFloats(item, t.Fields[at].Type)
			}
		}
	}
	return &typed
}

// floatLiteral keeps a literal that is no finite number of the kind.
func floatLiteral(literal string, kind avroschema.Kind) string {
	value, err := strconv.ParseFloat(avroschema.JavaStyle.Number(literal), 64)
	bits := 64
	if kind == avroschema.Float {
		value, bits = float64(float32(value)), 32
	}
	if err != nil || math.IsInf(value, 0) {
		return literal
	}
	return strconv.FormatFloat(value, 'E', -1, bits)
}
