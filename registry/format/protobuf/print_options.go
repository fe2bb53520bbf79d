package protobuf

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"kaas/registry/format/protobuf/protofile"
)

// options returns "name = value" for each option, sorted by name. The values of a repeated option
// keep their order.
func (p *printer) options(scope protoreflect.FullName, message proto.Message) []string {
	w := optionWriter{printer: p, scope: scope}
	w.add("", message.ProtoReflect())
	slices.SortStableFunc(w.list, func(a, b option) int {
		// The standard options come before those in parentheses.
		return cmp.Or(cmp.Compare(strings.Count(a.name, "("), strings.Count(b.name, "(")), cmp.Compare(a.name, b.name))
	})
	var lines []string
	for _, o := range w.list {
		lines = append(lines, o.name+" = "+o.value)
	}
	return lines
}

type option struct{ name, value string }

// optionWriter collects the options of one element.
type optionWriter struct {
	*printer
	scope protoreflect.FullName
	list  []option
	// sizeBytes counts the names in the list, which can be far longer than their encoding.
	sizeBytes int
}

// spend reports false once the output is too large.
func (w *optionWriter) spend(name string) bool {
	if w.sizeBytes += len(name); w.out.Len()+w.sizeBytes > maxPrintedBytes {
		w.fail(protofile.ErrTooLarge)
	}
	return w.err == nil
}

func (w *optionWriter) add(prefix string, options protoreflect.Message) {
	for _, field := range setFields(options) {
		name := prefix + w.optionName(field)
		values := []protoreflect.Value{options.Get(field)}
		if field.IsList() {
			values = listValues(values[0].List())
		}
		for _, value := range values {
			switch {
			case !w.spend(name):
				return
			case name == "uninterpreted_option":
				w.addWritten(value.Message().Interface().(*descriptorpb.UninterpretedOption))
			case name == "features":
				w.add("features.", value.Message())
			default:
				w.list = append(w.list, option{name, w.value(field, value)})
			}
		}
	}
}

func (w *optionWriter) optionName(field protoreflect.FieldDescriptor) string {
	if !field.IsExtension() {
		return string(field.Name())
	}
	// Clients recognize an option by its name without a dot, so only a shadowed one gets it.
	name := string(field.FullName())
	if found := w.declared.find(w.scope, name); found != nil && found.TypeDescriptor().FullName() != field.FullName() {
		return "(." + name + ")"
	}
	return "(" + name + ")"
}

func (w *optionWriter) addWritten(written *descriptorpb.UninterpretedOption) {
	var parts []string
	for _, part := range written.GetName() {
		if part.GetIsExtension() {
			parts = append(parts, "("+w.typeName(part.GetNamePart())+")")
		} else {
			parts = append(parts, w.name(part.GetNamePart()))
		}
	}
	if written.IdentifierValue != nil {
		w.typeName(written.GetIdentifierValue())
	}
	w.list = append(w.list, option{strings.Join(parts, "."), writtenValue(written)})
}

// writtenValue is valid in a .proto file and in the text format.
func writtenValue(written *descriptorpb.UninterpretedOption) string {
	switch {
	case written.IdentifierValue != nil:
		return written.GetIdentifierValue()
	case written.PositiveIntValue != nil:
		return strconv.FormatUint(written.GetPositiveIntValue(), 10)
	case written.NegativeIntValue != nil:
		return strconv.FormatInt(written.GetNegativeIntValue(), 10)
	case written.DoubleValue != nil:
		return formatFloat(written.GetDoubleValue(), 64)
	case written.AggregateValue != nil:
		return "{ " + written.GetAggregateValue() + " }"
	}
	return quote(string(written.GetStringValue()))
}

// setFields returns the fields and extensions that have a value, by number.
func setFields(message protoreflect.Message) (fields []protoreflect.FieldDescriptor) {
	for field := range message.Range {
		fields = append(fields, field)
	}
	slices.SortFunc(fields, func(a, b protoreflect.FieldDescriptor) int { return cmp.Compare(a.Number(), b.Number()) })
	return fields
}

func listValues(list protoreflect.List) []protoreflect.Value {
	values := make([]protoreflect.Value, list.Len())
	for i := range values {
		values[i] = list.Get(i)
	}
	return values
}

// value prints a single value, or one element of a list.
func (w *optionWriter) value(field protoreflect.FieldDescriptor, value protoreflect.Value) string {
	switch field.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return w.literal(value.Message())
	case protoreflect.StringKind:
		return quote(value.String())
	case protoreflect.BytesKind:
		return quote(string(value.Bytes()))
	case protoreflect.FloatKind:
		return formatFloat(value.Float(), 32)
	case protoreflect.DoubleKind:
		return formatFloat(value.Float(), 64)
	case protoreflect.EnumKind:
		if known := field.Enum().Values().ByNumber(value.Enum()); known != nil && w.spend(string(known.Name())) {
			return string(known.Name())
		}
	}
	return value.String()
}

func (w *optionWriter) literal(message protoreflect.Message) string {
	var parts []string
	for _, field := range setFields(message) {
		if !w.spend(field.TextName()) {
			break
		}
		var elements []string
		switch value := message.Get(field); {
		case field.IsMap():
			for key, element := range value.Map().Range {
				elements = append(elements,
					"{ key: "+w.value(field.MapKey(), key.Value())+", value: "+w.value(field.MapValue(), element)+" }")
			}
			slices.Sort(elements)
		case field.IsList():
			for _, element := range listValues(value.List()) {
				elements = append(elements, w.value(field, element))
			}
		default:
			parts = append(parts, field.TextName()+": "+w.value(field, value))
			continue
		}
		parts = append(parts, field.TextName()+": ["+strings.Join(elements, ", ")+"]")
	}
	if len(parts) == 0 {
		return "{}"
	}
	return "{ " + strings.Join(parts, ", ") + " }"
}

func formatFloat(value float64, bits int) string {
	switch {
	case math.IsNaN(value):
		return "nan"
	case math.IsInf(value, 1):
		return "inf"
	case math.IsInf(value, -1):
		return "-inf"
	}
	text := strconv.FormatFloat(value, 'g', -1, bits)
	if !strings.ContainsAny(text, ".e") {
		text += ".0"
	}
	return text
}

// quote escapes control characters and bytes that are not UTF-8. It does not ask which characters are
// printable, since that changes with the version of Unicode.
func quote(text string) string {
	out := []byte{'"'}
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == '"', r == '\\':
			out = append(out, '\\', text[0])
		case r == '\n':
			out = append(out, `\n`...)
		case r < ' ', r == 0x7f, r == utf8.RuneError:
			for _, c := range []byte(text[:size]) {
				out = fmt.Appendf(out, `\%03o`, c)
			}
		default:
			out = append(out, text[:size]...)
		}
		text = text[size:]
	}
	return string(append(out, '"'))
}
