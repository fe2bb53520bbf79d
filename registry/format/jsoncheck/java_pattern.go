package jsoncheck

import (
	"regexp"
	"strings"
	"sync"
)

// javaClasses are the POSIX classes of java.util.regex, as ranges that both engines read.
var javaClasses = map[string]string{
	"Lower": `a-z`, "Upper": `A-Z`, "Alpha": `a-zA-Z`, "Digit": `0-9`, "Alnum": `a-zA-Z0-9`, "XDigit": `0-9a-fA-F`,
	"Punct": `\x21-\x2f\x3a-\x40\x5b-\x60\x7b-\x7e`, "Graph": `\x21-\x7e`, "Print": `\x20-\x7e`,
	"Blank": `\x20\t`, "Space": `\x20\t-\r`, "Cntrl": `\x00-\x1f\x7f`, "ASCII": `\x00-\x7f`,
}

// javaTokens finds quotations, escapes, possessive quantifiers and brackets.
var javaTokens = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?s)\\Q.*?(?:\\E|$)|\\[pPux]\{[^}]*\}|\\.|(?:[*+?]|\{\d+(?:,\d*)?\})\+|[\[\]]`)
})

// fromJava rewrites what Java's annotations often put into a schema, and neither engine reads. A
// possessive quantifier becomes a greedy one, which only adds ways to match.
func fromJava(text string) string {
	inClass := false
	return javaTokens().ReplaceAllStringFunc(text, func(token string) string {
		if token == "[" || token == "]" {
			inClass = token == "["
			return token
		}
		if token[0] != '\\' {
			if inClass {
				return token
			}
			return strings.TrimSuffix(token, "+")
		}
		ranges := javaClasses[strings.Trim(token[2:], "{}")]
		switch {
		case ranges == "":
		case token[1] == 'p' && inClass:
			return ranges
		case token[1] == 'p':
			return "[" + ranges + "]"
		case token[1] == 'P' && !inClass:
			return "[^" + ranges + "]"
		}
		return token
	})
}
