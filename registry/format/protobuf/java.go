package protobuf

import (
	"regexp"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"kaas/registry/format/protobuf/protofile"
)

// noteJavaFlaws needs the schema's identity with its mark.
func (s *schema) noteJavaFlaws(compiled *protofile.Result) {
	flaws := compiled.JavaFlaws
	isEdition := compiled.File.Syntax() == protoreflect.Editions
	s.variants.Unreadable = flaws.Fatal
	s.variants.MayStayUnreadable = isEdition || s.wasDescriptor
	if !isEdition && (flaws.Fatal != "" || flaws.MisreadsString) {
		s.variants.Respelled = respell(strings.TrimSuffix(s.identity, uncountedMark))
	}
}

// printedFlaw matches a string, or what Java's parser refuses in a printed text: the sign of an
// exponent, and the spaces and angle brackets in the value of an undeclared option.
var printedFlaw = regexp.MustCompile(`"(\\.|[^"\\])*"|'(\\.|[^'\\])*'|\+| - | \. | <| >`)

// respell repairs a printed text for Java. The printer cannot, because its output must not change.
func respell(printed string) string {
	return printedFlaw.ReplaceAllStringFunc(printed, func(found string) string {
		switch found {
		case "+":
			return ""
		case " - ":
			return " -"
		case " . ":
			return "."
		case " <":
			return " {"
		case " >":
			return " }"
		}
		return found
	})
}
