// Package jsoncheck decides whether a record is one value of a JSON Schema, of drafts 4 to 2020-12.
//
// The library's validator builds Go values and has no budget, so only its compiler is used. compile.go
// turns the result into nodes that are the same for all drafts. A check indexes the record in a
// jsontree.Tape, and walks nodes and tokens together (walk.go). It notes a failure without allocating,
// because the branches of a oneOf fail for valid records too, and words only the last one (mismatch.go).
//
// A record that repeats a name in an object is refused, since consumers disagree on which value counts.
// The keyword "format" is an annotation in all drafts.
package jsoncheck

import (
	"errors"
	"fmt"
	"strings"

	"kaas/internal/jsontree"
	"kaas/internal/text"
	"kaas/registry/format"
	"kaas/registry/format/jsondialect"
)

// checker is also the only type that a record can have.
type checker struct {
	root  *node
	title string
	// targets is the number of nodes that a reference leads to.
	targets      int
	quotesValues bool
	sizeBytes    int64
}

// Compile returns the checker of a schema. It refuses one above the registry's limits, which would
// be slow to compile.
func Compile(text string, references []format.Reference) (format.Checker, error) {
	c, err := compile(jsondialect.Source{Text: text, References: references, Admit: jsondialect.NewCensus})
	if err != nil {
		return nil, err
	}
	return c, nil
}

// CompileTrusted is for a command that checks its user's own input. The schema may be above the
// registry's limits, and a mismatch shows the value.
func CompileTrusted(text string, references []format.Reference) (format.RecordType, error) {
	c, err := compile(jsondialect.Source{Text: text, References: references})
	if err != nil {
		return nil, err
	}
	c.quotesValues = true
	return c, nil
}

func compile(source jsondialect.Source) (*checker, error) {
	source.Patterns = (&patterns{byText: map[string]*pattern{}}).compile
	compiled, err := jsondialect.Compile(source)
	if errors.Is(err, format.ErrTooComplex) {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%.500s", strings.Join(strings.Fields(err.Error()), " "))
	}
	c, err := build(compiled.Root)
	if err != nil {
		return nil, err
	}
	c.title = titleOf(source.Text)
	c.sizeBytes += int64(len(c.title))
	return c, nil
}

// titleOf reads the text, because jsondialect removes the annotations.
func titleOf(schema string) string {
	root, err := jsontree.ParseLenient([]byte(text.TrimMark(schema)), nil)
	if err != nil {
		return "" // the compiler has read the same text
	}
	if title := root.Member("title"); title != nil && title.Kind == jsontree.String {
		return strings.Clone(title.Text)
	}
	return ""
}

func (c *checker) Select(payload []byte) (format.RecordType, []byte, error) { return c, payload, nil }

func (c *checker) Bytes() int64 { return c.sizeBytes }

func (c *checker) Name() string { return c.title }

func (c *checker) Check(value []byte, steps int) (used int, err error) {
	r := startRun(c.targets, steps)
	fits := r.read(value) && r.check(c.root)
	err = r.err
	if err == nil && !fits {
		err = r.mismatch(c.quotesValues)
	}
	used = steps - r.steps
	r.finish(len(value))
	return used, err
}
