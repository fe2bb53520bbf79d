package jsonschema

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"kaas/registry/format"
)

func FuzzParse(f *testing.F) {
	for _, text := range accepted {
		f.Add(expand(text), `{}`)
	}
	f.Add(`{"items":{"$ref":"other.json#/$defs/a"},"title":"\u00e9\ud800"}`, `{"$defs":{"a":{"$ref":"#"}}}`)
	f.Fuzz(func(t *testing.T, text, other string) {
		references := []format.Reference{{Name: "other.json", Text: other}}
		s, err := Parse(format.Input{Text: text, References: references, New: true})
		if err != nil {
			return
		}
		again := mustParse(t, s.Text(), references...)
		if again.Text() != s.Text() || again.Identity() != s.Identity() {
			t.Errorf("%s becomes %s", s.Text(), again.Text())
		}
		sorted := mustParse(t, s.Normalized(), references...)
		if sorted.Normalized() != s.Normalized() || sorted.LookupKey() != s.LookupKey() {
			t.Errorf("%s becomes %s", s.Normalized(), sorted.Normalized())
		}
		out, err := canRead(s.(*schema).graph, sorted.(*schema).graph, format.CheckOptions{})
		if err == nil && out.severity != clean {
			t.Errorf("%s does not read its normalized form: %v", s.Text(), out.verdict())
		}
	})
}

func FuzzCanRead(f *testing.F) {
	for i, text := range accepted[1:] {
		f.Add(expand(text), expand(accepted[i]))
	}
	f.Add(expand(`'anyOf':[{'$ref':'#'},{'items':{'$ref':'#'}},NUM]`), expand(`'oneOf':[{'items':[{'$ref':'#'}]},INT]`))
	f.Add(expand(`'patternProperties':{'^a':NUM},CLOSED`), expand(`'properties':{'ab':INT},'dependencies':{'a':['b']}`))
	f.Fuzz(func(t *testing.T, readerText, writerText string) {
		reader, readerErr := Parse(format.Input{Text: readerText, New: true})
		writer, writerErr := Parse(format.Input{Text: writerText, New: true})
		if readerErr != nil || writerErr != nil {
			return
		}
		strict, strictErr := reader.CanRead(writer, format.CheckOptions{})
		lenient, lenientErr := reader.CanRead(writer, format.CheckOptions{Lenient: true})
		if err := errors.Join(strictErr, lenientErr); err != nil {
			if !errors.Is(err, format.ErrTooComplex) {
				t.Fatal(err)
			}
			return
		}
		if len(strict.Problems) == 0 && len(lenient.Problems) > 0 {
			t.Errorf("only LENIENT refuses: %v", lenient.Problems)
		}
		for _, p := range slices.Concat(strict.Problems, strict.Warnings) {
			if p.Rule == "" || !strings.HasPrefix(p.Path, "#/") || !strings.Contains(p.Detail, "reader") {
				t.Errorf("a finding is incomplete: %+v", p)
			}
		}
	})
}
