package check

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/internal/text"
	"kaas/registry/format"
)

func TestSchemasAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	for schemaType, clean := range map[format.Type]string{
		format.Avro:     "// An order.\n{\n\"type\":\"record\",\n\"name\":\"Order\",\n\"fields\":[]\n}\n",
		format.Protobuf: "// An order.\nsyntax = \"proto3\";\nmessage Order {\n  int32 id = 1; /* the key */\n}\n",
		format.JSON:     "{\n\"type\": \"object\"\n}\n",
	} {
		want := mustParse(t, schemaType, clean)
		windows := strings.ReplaceAll(clean, "\n", "\r\n")
		for _, saved := range []string{text.ByteOrderMark + clean, windows, text.ByteOrderMark + windows} {
			got := mustParse(t, schemaType, saved)
			if got.Identity() != want.Identity() || got.LookupKey() != want.LookupKey() || strings.Contains(got.Text(), text.ByteOrderMark) {
				t.Errorf("%s: %q is stored as %q", schemaType, saved, got.Text())
			}
		}
	}
}

func TestByteOrderMarkOfAReference(t *testing.T) {
	t.Parallel()
	saved := text.ByteOrderMark + order(`"int"`)
	in := format.Input{Text: `"Order"`, References: []format.Reference{{Name: "Order", Text: saved}}}
	_, err := Parse("", in)
	testutil.Must(t, err)
	if in.References[0].Text != saved {
		t.Error("the caller's reference was changed")
	}
}

func TestSharedLimits(t *testing.T) {
	t.Parallel()
	padded := func(sizeBytes int) string { return `"int"` + strings.Repeat(" ", sizeBytes-len(`"int"`)) }
	mustParse(t, format.Avro, text.ByteOrderMark+padded(limits.RegistrySchemaBytes))
	half := padded(limits.RegistrySchemaBytes/2 + 1)
	for _, c := range []struct {
		in       format.Input
		problem  string
		tooLarge bool
	}{
		{format.Input{Text: " \r\n"}, "the schema is empty", false},
		{format.Input{Text: "\xff\xfe{\x00}\x00"}, "not UTF-8", false},
		{format.Input{Text: "{}", References: []format.Reference{{Name: "a", Text: "\xff"}}}, `the reference "a" is not UTF-8`, false},
		{format.Input{Text: padded(limits.RegistrySchemaBytes + 1)}, "1048577 bytes", true},
		{format.Input{Text: half, References: []format.Reference{{Text: half}}}, "with its references", true},
		{format.Input{Text: "{}", References: slices.Repeat([]format.Reference{{Text: "{}"}}, 201)}, "201 other schemas", true},
	} {
		for _, schemaType := range []format.Type{format.Avro, format.Protobuf, format.JSON} {
			_, err := Parse(schemaType, c.in)
			if err == nil || !strings.Contains(err.Error(), c.problem) || errors.Is(err, ErrTooLarge) != c.tooLarge {
				t.Errorf("%s: %v; want the error %q", schemaType, err, c.problem)
			}
		}
	}
	if _, err := Parse("XML", format.Input{Text: "{}"}); err == nil || !strings.Contains(err.Error(), "not a schema type") {
		t.Errorf("an unknown type: %v", err)
	}
}

func TestStoredTextMustBeWithinTheLimitToo(t *testing.T) {
	t.Parallel()
	text := `{"type":"int","x":[` + strings.Repeat("1e6,", 150_000) + "0]}" // each becomes 1000000.0
	if _, err := Parse(format.Avro, format.Input{Text: text, New: true}); !errors.Is(err, ErrTooLarge) {
		t.Error(err)
	}
}
