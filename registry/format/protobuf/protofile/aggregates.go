package protofile

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/types/descriptorpb"
)

// CanonicalAggregates returns a text for the value in braces of each option. It is the same whatever the
// separators, the quotes and the order of the fields, and whether a list is written as repeated fields.
// The options must come from Compile, which has bounded them. It returns nil if one has no such value.
func CanonicalAggregates(options []*descriptorpb.UninterpretedOption) (values []string) {
	if len(options) == 0 {
		return nil
	}
	var text strings.Builder
	for _, option := range options {
		text.WriteString("option o = { " + option.GetAggregateValue() + " };\n")
	}
	tree, err := parser.Parse(RootName, strings.NewReader(text.String()), reporter.NewHandler(nil))
	if err != nil || len(tree.Decls) != len(options) {
		return nil
	}
	for option := range tree.RangeOptions {
		var value strings.Builder
		writeCanonical(&value, option.Val)
		values = append(values, value.String())
	}
	return values
}

func writeCanonical(out *strings.Builder, value ast.ValueNode) {
	message, ok := value.(*ast.MessageLiteralNode)
	if !ok {
		fmt.Fprintf(out, "%T %q,", value.Value(), fmt.Sprint(value.Value()))
		return
	}
	fields := map[string][]ast.ValueNode{}
	for _, field := range message.Elements {
		elements := []ast.ValueNode{field.Val}
		if list, isList := field.Val.(*ast.ArrayLiteralNode); isList {
			elements = list.Elements
		}
		if len(elements) > 0 {
			fields[field.Name.Value()] = append(fields[field.Name.Value()], elements...)
		}
	}
	out.WriteString("{")
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		out.WriteString(name + ":")
		for _, element := range fields[name] {
			writeCanonical(out, element)
		}
	}
	out.WriteString("}")
}
