package boundedregex

import (
	"regexp"
	"slices"
	"strings"
)

// listToken matches a separator, which is its group, or a part in which a comma is none.
const listToken = `(\s*,\s*)` +
	`|\\Q.*?(?:\\E|$)|\\.` + // quoted or escaped
	`|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]` + // a class
	`|\{[^{}]*\}` // a repetition

// CompileList is Compile for a comma-separated list of expressions, of which one must match.
func CompileList(list string) (*Pattern, error) {
	var items []string
	start := 0
	for _, at := range regexp.MustCompile(listToken).FindAllStringSubmatchIndex(list, -1) {
		if separates := at[2] >= 0; separates {
			items = append(items, list[start:at[0]])
			start = at[1]
		}
	}
	items = append(items, list[start:])
	items = slices.DeleteFunc(items, func(item string) bool { return item == "" })
	return Compile(strings.Join(items, "|"))
}
