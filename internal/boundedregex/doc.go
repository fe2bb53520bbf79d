// Package boundedregex compiles and matches regular expressions that clients supply, at a bounded
// cost. The syntax is RE2's.
//
// Go's regexp matches in linear time, but some short expressions take seconds to parse, and the
// factor of the linear time is the size of the expression with its repetitions written out. So the
// text is checked before it is parsed, and the size before it is compiled. Each error names the
// limit; the limits are in internal/limits/regex.go.
package boundedregex
