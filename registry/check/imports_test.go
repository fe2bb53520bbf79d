package check

import (
	"fmt"
	"sync"
	"testing"

	"kaas/registry/format"
)

func TestSharedImportsChangeNoResult(t *testing.T) {
	const proto3 = `syntax = "proto3"; `
	for schemaType, c := range map[format.Type]struct {
		references []format.Reference
		texts      []string
	}{
		format.Avro: {
			[]format.Reference{
				{Name: "a.F", Text: `{"type":"fixed","name":"a.F","size":1}`},
				{Name: "a.R", Text: `{"type":"record","name":"a.R","fields":[{"name":"f","type":"F"}]}`},
			},
			[]string{
				`["a.R","a.F"]`, `"a.Missing"`, `{"type":"fixed","name":"a.F","size":2}`, `"a.F"`,
				`{"type":"record","name":"U","fields":[{"name":"r","type":"a.R"}]}`, `"U"`,
			},
		},
		format.Protobuf: {
			[]format.Reference{
				{Name: "a", Text: `syntax = "proto2"; import "google/protobuf/descriptor.proto"; import "lost";
					extend google.protobuf.FieldOptions { optional int32 o = 5000; } message A { map<int32, A> m = 1; }`},
				{Name: "b", Text: proto3 + `import public "a"; import "google/protobuf/api.proto"; message B { A a = 1; }`},
				{Name: "c", Text: proto3 + `enum C { X = 0; } enum D { X = 0; }`},
			},
			[]string{
				proto3 + `import "b"; message M { A a = 1 [(o) = 7]; B b = 2; }`,
				proto3 + `import "b"; import "google/protobuf/api.proto"; message M { google.protobuf.Api a = 1; }`,
				proto3 + `import "b"; import "lost"; message M {}`,
				proto3 + `import "c"; message M { C c = 1; D d = 2; }`,
				proto3 + `import "a"; message A {}`,
				proto3 + `message A { B b = 1; }`,
				proto3 + `message A {}`,
			},
		},
	} {
		imports := ParseImports(schemaType, c.references)
		if imports == nil {
			t.Fatalf("the references of %s are not shared", schemaType)
		}
		var all sync.WaitGroup
		for _, text := range c.texts {
			for _, isNew := range []bool{false, true} {
				all.Go(func() {
					in := format.Input{Text: text, References: c.references, New: isNew}
					want := describeParse(schemaType, in)
					in.Imports = imports
					if got := describeParse(schemaType, in); got != want {
						t.Errorf("%s\ngot  %s\nwant %s", text, got, want)
					}
				})
			}
		}
		all.Wait()
	}
}

func describeParse(t format.Type, in format.Input) string {
	s, err := Parse(t, in)
	if err != nil {
		return err.Error()
	}
	serialized, err := s.Formatted("serialized")
	return fmt.Sprint(s.Text(), s.Identity(), s.Normalized(), s.LookupKey(), serialized, err)
}
