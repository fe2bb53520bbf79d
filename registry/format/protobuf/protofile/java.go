package protofile

import (
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/bufbuild/protocompile/ast"
)

// JavaFlaws has what Java's clients get wrong in a valid text. They parse it with Square's Wire, whose
// grammar is smaller than protoc's.
type JavaFlaws struct {
	// Fatal names the first thing on which the parser fails or reads another number, if there is one.
	Fatal string
	// MisreadsString is true if it decodes an escape of a character in another way.
	MisreadsString bool
}

type javaCheck struct {
	JavaFlaws
	tree *ast.FileNode
}

// findJavaFlaws takes a tree whose depth is measured. In doubt it finds a flaw that printing removes.
func findJavaFlaws(tree *ast.FileNode, text string) JavaFlaws {
	c := javaCheck{tree: tree}
	c.visit(tree)
	switch {
	case c.Fatal != "":
	case strings.ContainsAny(text, "\f\v"):
		c.Fatal = "a form feed or a vertical tab"
	case strings.HasSuffix(strings.TrimSuffix(text, " "), "//"):
		c.Fatal = "an empty comment at its end"
	}
	return c.JavaFlaws
}

func (c *javaCheck) failIf(fails bool, what string) {
	if fails && c.Fatal == "" {
		c.Fatal = what
	}
}

func (c *javaCheck) raw(node ast.Node) string { return c.tree.NodeInfo(node).RawText() }

func (c *javaCheck) visit(node ast.Node) {
	switch n := node.(type) {
	case *ast.EditionNode:
		c.failIf(true, "an edition")
	case *ast.FieldNode:
		c.failIf(n.FldType.AsIdentifier() == "map", `a type with the name "map"`)
		c.number(n.Tag)
		c.trailingComment(n)
	case *ast.MapFieldNode:
		c.number(n.Tag)
		c.trailingComment(n)
	case *ast.EnumValueNode:
		c.number(n.Number)
		c.trailingComment(n)
	case *ast.ReservedNode:
		c.trailingComment(n)
	case *ast.RangeNode:
		c.number(n.StartVal)
		if n.EndVal != nil {
			c.failIf(hasBase(c.raw(n.EndVal)), "a range whose end is not decimal")
		}
	case *ast.GroupNode:
		c.group(n)
	case *ast.CompoundIdentNode, *ast.NegativeIntLiteralNode, *ast.SignedFloatLiteralNode, *ast.FloatLiteralNode:
		c.word(n)
	case *ast.StringLiteralNode:
		c.MisreadsString = c.MisreadsString || escapesCharacter(c.raw(n), n.Val)
	default:
		c.option(n)
	}
	if parent, ok := node.(ast.CompositeNode); ok {
		for _, child := range parent.Children() {
			c.visit(child)
		}
	}
}

// option looks at the parts of an option.
func (c *javaCheck) option(node ast.Node) {
	switch n := node.(type) {
	case *ast.OptionNameNode:
		c.failIf(strings.ContainsAny(c.raw(n), spacing), "a space in the name of an option")
		for i := 1; i < len(n.Parts); i++ {
			c.failIf(n.Parts[i].IsExtension() && !n.Parts[i-1].IsExtension(),
				"an extension after a field in the name of an option")
		}
	case *ast.MessageLiteralNode:
		c.failIf(n.Open.Rune == '<', "a value in angle brackets")
	case *ast.MessageFieldNode:
		_, isList := n.Val.(*ast.ArrayLiteralNode)
		c.failIf(isList && n.Sep == nil, "a list without a colon before it")
		c.failIf(n.Name.IsAnyTypeReference(), "a type URL in an option")
	}
}

// spacing has the characters with which a space or a comment begins.
const spacing = " \t\r\n/"

// word checks a name or a number, which Wire reads as one run of letters, digits, dots and hyphens.
func (c *javaCheck) word(node ast.Node) {
	raw := c.raw(node)
	c.failIf(strings.ContainsAny(raw, spacing+"+"), "a space or a plus sign in a name or a number")
	if raw[0] != '.' && raw[0] != '-' || c.tree.NodeInfo(node).LeadingWhitespace() != "" {
		return
	}
	if previous, ok := c.tree.Items().Previous(node.Start().AsItem()); ok {
		last, _ := utf8.DecodeLastRuneInString(c.tree.ItemInfo(previous).RawText())
		c.failIf(unicode.IsLetter(last) || unicode.IsDigit(last), "no space before a name or a number")
	}
}

func hasBase(integer string) bool {
	digits := strings.TrimPrefix(integer, "-")
	return len(digits) > 1 && digits[0] == '0'
}

// number checks that of a field or an enum value. Wire reads an octal one as decimal.
func (c *javaCheck) number(node ast.Node) {
	if tag, ok := node.(*ast.UintLiteralNode); ok && tag == nil {
		return // the compiler refuses a field without one
	}
	raw := c.raw(node)
	isHexadecimal := strings.HasPrefix(raw, "0x") || strings.HasPrefix(raw, "0X")
	c.failIf(hasBase(raw) && !isHexadecimal, "an octal or a negative hexadecimal number")
}

// trailingComment checks that the line ends after a block comment behind a declaration. A carriage
// return does not count as its end.
func (c *javaCheck) trailingComment(declaration ast.Node) {
	items := c.tree.Items()
	next, ok := items.Next(declaration.End().AsItem())
	if !ok {
		return
	}
	comment := c.tree.ItemInfo(next)
	if !strings.HasPrefix(comment.RawText(), "/*") || strings.Trim(comment.LeadingWhitespace(), " \t") != "" {
		return
	}
	if next, ok = items.Next(next); ok {
		rest := strings.TrimLeft(c.tree.ItemInfo(next).LeadingWhitespace(), " \t")
		c.failIf(!strings.HasPrefix(rest, "\n"), "more after the block comment of a field")
	}
}

func (c *javaCheck) group(group *ast.GroupNode) {
	c.number(group.Tag)
	c.failIf(group.Options != nil, "a group with options")
	for _, declaration := range group.Decls {
		switch declaration.(type) {
		case *ast.FieldNode, *ast.MapFieldNode:
		default:
			c.failIf(true, "something other than a field in a group")
		}
	}
}

// wideEscape matches the escape of a code point, and that of a byte above 127.
var wideEscape = regexp.MustCompile(`\\([uU]|[xX][89a-fA-F][0-9a-fA-F]|[23][0-7][0-7])`)

// escapesCharacter reports whether a literal escapes a character beyond ASCII. Wire takes each byte for
// a character, and does not know \u.
func escapesCharacter(literal, value string) bool {
	return strings.Contains(literal, `\`) && utf8.ValidString(value) &&
		wideEscape.MatchString(strings.ReplaceAll(literal, `\\`, ""))
}
