// Package records is what the console and the command line share for reading records. It decodes
// them (record.go), checks them against their subjects (marks.go), searches them (search.go) and merges
// partitions by time (merge.go). It also has two helpers for their Kafka clients: RetryCoordinator and FlushAcks.
package records

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"kaas/codec/batch"
	"kaas/internal/limits"
)

// Query finds the records that meet all of its conditions. An empty field is no condition.
type Query struct {
	// Text and Regexp are looked for in the key, the value and the headers.
	Text, Regexp string
	IgnoreCase   bool
	// Key is the whole key.
	Key string
	// Header is a name, or name=value.
	Header string
	// Filter is a CEL expression.
	Filter string
	// Invalid finds the records that a Marker has marked.
	Invalid bool `json:",omitempty"`
}

// IsEmpty reports whether the query finds every record.
func (q Query) IsEmpty() bool { return q == Query{IgnoreCase: q.IgnoreCase} }

// Matcher is a compiled query. It belongs to one goroutine.
type Matcher struct {
	query    Query
	patterns []*pattern
	filter   *filter

	key, headerValue wholeText
}

// CompileQuery checks a query. maxBytes is the largest key or value that a filter parses.
func CompileQuery(q Query, maxBytes int) (*Matcher, error) {
	if n := max(len(q.Text), len(q.Regexp), len(q.Key), len(q.Header), len(q.Filter)); n > limits.SearchExpressionBytes {
		return nil, fmt.Errorf("a condition has %d bytes, and at most %d are allowed", n, limits.SearchExpressionBytes)
	}
	m := &Matcher{query: q}
	_, headerValue, _ := strings.Cut(q.Header, "=")
	m.key, m.headerValue = newWholeText(q.Key), newWholeText(headerValue)
	for _, condition := range []struct {
		name, expression string
		speller          speller
	}{
		{"the text", textExpression(q.Text), textSpeller(q.Text)},
		{"the regular expression", q.Regexp, regexpSpeller(q.Regexp)},
	} {
		if condition.expression == "" {
			continue
		}
		p, err := compilePattern(condition.expression, q.IgnoreCase)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", condition.name, err)
		}
		p.speller = condition.speller
		m.patterns = append(m.patterns, p)
	}
	if q.Filter != "" {
		var err error
		if m.filter, err = compileFilter(q.Filter, maxBytes); err != nil {
			return nil, fmt.Errorf("the filter: %w", err)
		}
	}
	return m, nil
}

// Match takes a decoded record. An error says why a condition has no answer for it, as for a missing
// field or when ctx has ended; the record is then not found.
func (m *Matcher) Match(ctx context.Context, r *Record) (bool, error) {
	if m.query.Invalid && r.Invalid() == nil {
		return false, nil
	}
	if m.query.Key != "" && !m.key.equals(r.Key.Text(), r.Key.Decoded != nil) {
		return false, nil
	}
	if m.query.Header != "" && !m.hasHeader(r) {
		return false, nil
	}
	for _, p := range m.patterns {
		if !p.inRecord(ctx, r) {
			return false, p.takeInterruption()
		}
	}
	if m.filter != nil {
		return m.filter.match(ctx, r)
	}
	return true, nil
}

func (m *Matcher) hasHeader(r *Record) bool {
	name, _, hasValue := strings.Cut(m.query.Header, "=")
	return slices.ContainsFunc(r.Headers, func(h batch.Header) bool {
		return string(h.Key) == name && (!hasValue || m.headerValue.equals(h.Value, false))
	})
}
