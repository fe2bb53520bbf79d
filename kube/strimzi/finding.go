package strimzi

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Level says how much a finding matters.
type Level string

const (
	// Note is something without effect in kaas.
	Note Level = "note"
	// Warning is something that affects data, access or clients and needs a decision.
	Warning Level = "warning"
	// Error is input that cannot be converted.
	Error Level = "error"
)

// Finding is one thing that could not be carried over. Parts that do not apply are empty.
type Finding struct {
	Level    Level
	Where    string // file and document
	Resource string // kind and name
	Field    string
	Message  string
}

// String returns one line. Characters that a terminal would interpret are escaped.
func (f Finding) String() string {
	const partBytes = 1000
	var line strings.Builder
	parts := slices.DeleteFunc([]string{string(f.Level), f.Where, f.Resource, f.Field, f.Message}, func(part string) bool { return part == "" })
	for i, part := range parts {
		if i > 0 {
			line.WriteString(": ")
		}
		if len(part) > partBytes {
			part = part[:partBytes] + "..."
		}
		for _, r := range part {
			if strconv.IsPrint(r) {
				line.WriteRune(r)
			} else {
				line.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
			}
		}
	}
	return line.String()
}

func (c *conversion) report(f Finding) { c.findings = append(c.findings, f) }

func (r *resource) reportf(level Level, field, format string, arguments ...any) {
	name := strings.TrimSpace(string(r.Kind) + " " + at[string](r.Tree, "metadata", "name"))
	r.conversion.report(Finding{level, r.where, name, field, fmt.Sprintf(format, arguments...)})
}
