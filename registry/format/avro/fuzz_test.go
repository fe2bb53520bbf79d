package avro

import (
	"errors"
	"slices"
	"testing"

	"kaas/registry/format"
)

// What is stored must be read again as the same schema.
func FuzzAvroText(f *testing.F) {
	c := readCases(f)
	for _, printed := range c.Printed {
		f.Add(printed.Schema, `"int"`)
	}
	for _, refused := range c.Refused {
		f.Add(refused.Schema, `"int"`)
	}
	f.Add(record("a.R", `["A","a.A"]`, `{"type":"fixed","name":"B","size":1}`), union([]string{record("A"), record("a.A")}))
	f.Fuzz(func(t *testing.T, text, reference string) {
		in := input(text, reference)
		strict, strictErr := Parse(in)
		in.New = false
		s, err := Parse(in)
		if strictErr == nil && (err != nil || s.Identity() != strict.Identity()) {
			t.Fatalf("a valid schema is read differently when it is stored: %v", err)
		}
		if err != nil {
			return
		}
		in.New = strictErr == nil
		for _, stored := range []string{s.Text(), s.Normalized()} {
			in.Text = stored
			again, err := Parse(in)
			if err != nil {
				t.Fatalf("%s: %v", stored, err)
			}
			if again.Identity() != stored || again.Normalized() != s.Normalized() || again.LookupKey() != s.LookupKey() {
				t.Fatalf("%s is read again as %s", stored, again.Identity())
			}
		}
	})
}

// A refusal has a cause, the stored texts get the same verdict, and a schema reads its own data.
func FuzzAvroCompatibility(f *testing.F) {
	for _, c := range readCases(f).Pairs {
		f.Add(string(c.Reader), string(c.Writer))
	}
	f.Fuzz(func(t *testing.T, readerText, writerText string) {
		reader, readerErr := Parse(format.Input{Text: readerText})
		writer, writerErr := Parse(format.Input{Text: writerText})
		if readerErr != nil || writerErr != nil {
			return
		}
		problems := func(reader, writer format.Schema) []format.Problem {
			verdict, err := reader.CanRead(writer, format.CheckOptions{})
			if errors.Is(err, format.ErrTooComplex) {
				t.Skip(err)
			}
			if err != nil {
				t.Fatal(err)
			}
			return verdict.Problems
		}
		found := problems(reader, writer)
		stored, err := Parse(format.Input{Text: reader.Normalized()})
		if err != nil {
			t.Fatal(err)
		}
		if again := problems(stored, writer); (len(again) == 0) != (len(found) == 0) {
			t.Fatalf("the problems are %v, and %v after normalization", found, again)
		}
		own := rulesOf(problems(reader, stored))
		if len(own) > 0 && !slices.Contains(own, ambiguousAlias) {
			t.Fatalf("the schema cannot read its own data: %v", own)
		}
	})
}
