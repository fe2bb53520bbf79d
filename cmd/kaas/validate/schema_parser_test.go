package validate

import (
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestSchemaManifests(t *testing.T) {
	t.Parallel()
	schema := func(name, spec string) string { return manifest("KafkaSchema", name, "  "+spec) }
	const text = `schema: '"string"'`
	for manifests, want := range map[string]string{
		schema("a", text): "",
		schema("a", `{schema: '"x.B"', references: [{name: x.B, subject: b}]}`): "",
		schema("a", `schema: '{"type":"fixed","name":"a-b","size":1}'`):         "warning: KafkaSchema a: spec.schema: ",
		schema("a", `schema: '"strin"'`):                                        "(InvalidSchema)",
		schema("a", `schema: {type: string}`):                                   "spec.schema is",
		schema("a", "{type: avro, "+text+"}"):                                   "write AVRO, PROTOBUF or JSON",
		schema("a", "{compatability: FULL, "+text+"}"):                          "(UnresolvedField)",
		schema("a", text) + schema("b", "{subject: a, "+text+"}"):               "KafkaSchema b: the older KafkaSchema a",
	} {
		report := Paths([]string{"-"}, strings.NewReader(manifests))
		var out strings.Builder
		testutil.Must(t, report.Write(&out, false))
		if (report.Err(true) == nil) != (want == "") || !strings.Contains(out.String(), want) {
			t.Errorf("%s\nwant %q, got:\n%s", manifests, want, &out)
		}
	}
}
