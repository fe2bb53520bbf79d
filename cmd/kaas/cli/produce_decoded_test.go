package cli

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
	"kaas/registry/framing"
	"kaas/registry/serde"
)

func TestEditedDecodedValueIsNeverIgnoredInSilence(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(memregistry.StaticHandler("", memregistry.StaticSchema{Text: `"int"`},
		memregistry.StaticSchema{Type: "PROTOBUF", Text: `syntax = "proto3"; message A { A a = 1; } message B {}`},
		memregistry.StaticSchema{Text: `"string"`}))
	defer server.Close()
	const id, seven = `\u0000\u0000\u0000\u0000\u0001`, `"\u0000\u0000\u0000\u0000\u0001\u000e"`
	const inHeader = `"value":"\u000e","headers":[{"key":"__value_schema_id","value":"` + id + `"}]`
	for _, c := range []struct{ url, valueSchema, members, want string }{
		{server.URL, "", `"value":` + seven + `,"decodedValue":7.0`, "sent 00000000010e with 0 headers"},
		{server.URL, "", `"value":` + seven + `,"decodedValue":8`, "its decodedValue differs"},
		{server.URL, "", `"value":` + seven + `,"decodedValue":null`, "its decodedValue differs"},
		{server.URL, "", `"value":"","key":` + seven + `,"decodedKey":8`, "its decodedKey differs"},
		{server.URL, "", inHeader + `,"decodedValue":7`, "sent 0e with 1 headers"},
		{"", "", `"value":` + seven + `,"decodedValue":8`, "decodedValue is ignored"},
		{"", "", `"value":"a","value":"b"`, `"value" is given twice`},
		{"", "", `"decodedValue":8`, "it has a decodedValue and no value; add --value-schema"},
		{"", "", `"value":"a","valueBase64":"Yg=="`, "it has a key or a value both"},
		{server.URL, "1", `"value":` + seven + `,"decodedValue":8`, "sent 000000000110 with 0 headers"},
		{server.URL, "1", inHeader + `,"decodedValue":8`, "sent 000000000110 with 0 headers"},
		{server.URL, "1", `"decodedValue":8`, "sent 000000000110 with 0 headers"},
		{server.URL, "1", `"value":"9","decodedValue":8`, "its value and its decodedValue are different"},
		{server.URL, "1", `"value":null,"decodedValue":8`, "its value is null"},
		{server.URL, "2", `"valueBase64":"AAAAAAICAg==","decodedValue":{}`, "its value has the type B and would get the type A"},
		{server.URL, "2", `"valueBase64":"AAAAAAIACgIQAQ==","decodedValue":{"a":{}}`, "its value would lose fields"},
		{server.URL, "3", `"valueBase64":"AAAAAAMC/A==","decodedValue":"\ufffd"`, "its value would lose bytes"},
	} {
		registry, _, err := serde.Open(map[string]string{"schema.registry.url": c.url})
		testutil.Must(t, err)
		var got string
		p := &producer{
			encodeKey:   encoder{role: framing.Key},
			encodeValue: encoder{role: framing.Value, choice: SchemaChoice{Name: c.valueSchema}},
			registry:    func() (*serde.Registry, error) { return registry, nil },
			notice:      func(format string, args ...any) { got += fmt.Sprintf(format, args...) },
		}
		testutil.Must(t, p.findSchema(t.Context(), &p.encodeValue))
		if r, err := p.readJSONLine(t.Context(), []byte("{"+c.members+"}")); err != nil {
			got += err.Error()
		} else {
			testutil.Must(t, p.encodeValue.apply(r, &r.Value))
			got += fmt.Sprintf("sent %x with %d headers", r.Value, len(r.Headers))
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s with the schema %q: %s", c.members, c.valueSchema, got)
		}
	}
}
