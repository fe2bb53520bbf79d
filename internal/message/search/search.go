// Package search decides which records a query finds.
package search

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"kaas/codec/batch"
	"kaas/internal/base/limits"
	"kaas/internal/message/record"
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
}

// IsEmpty reports whether the query finds every record.
func (q Query) IsEmpty() bool { return q == Query{IgnoreCase: q.IgnoreCase} }

// Matcher is a compiled query. It belongs to one goroutine.
type Matcher struct {
	query    Query
	patterns []*pattern
	filter   *filter
}

// Compile checks a query. maxBytes is the largest key or value that a filter parses.
func Compile(q Query, maxBytes int) (*Matcher, error) {
	if n := max(len(q.Text), len(q.Regexp), len(q.Key), len(q.Header), len(q.Filter)); n > limits.SearchExpressionBytes {
		return nil, fmt.Errorf("a condition has %d bytes, and at most %d are allowed", n, limits.SearchExpressionBytes)
	}
	m := &Matcher{query: q}
	for _, condition := range [][2]string{{"the text", regexp.QuoteMeta(q.Text)}, {"the regular expression", q.Regexp}} {
		if condition[1] == "" {
			continue
		}
		p, err := compilePattern(condition[1], q.IgnoreCase)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", condition[0], err)
		}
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
func (m *Matcher) Match(ctx context.Context, r *record.Record) (bool, error) {
	if m.query.Key != "" && !hasKey(r, m.query.Key) || m.query.Header != "" && !hasHeader(r, m.query.Header) {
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

// hasKey also takes a decoded string without its quotes.
func hasKey(r *record.Record, key string) bool {
	text := r.Key.Text()
	return string(text) == key || r.Key.Decoded != nil && bytes.HasPrefix(text, []byte(`"`)) && r.Key.Tree() == any(key)
}

func hasHeader(r *record.Record, wanted string) bool {
	name, value, hasValue := strings.Cut(wanted, "=")
	return slices.ContainsFunc(r.Headers, func(h batch.Header) bool {
		return string(h.Key) == name && (!hasValue || string(h.Value) == value)
	})
}
