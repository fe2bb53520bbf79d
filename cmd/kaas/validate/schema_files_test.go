package validate

import (
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/kube/rules"
	"kaas/meta"
)

func fromFile(name, path string) string { return manifest("KafkaSchema", name, "  schemaFile: "+path) }

func proto(packageName, body string, imports ...string) string {
	text := "syntax = \"proto3\";\npackage " + packageName + ";\n"
	for _, name := range imports {
		text += "import \"" + name + "\";\n"
	}
	return text + body + "\n"
}

func record(name string, fieldTypes ...string) string {
	var fields []string
	for i, fieldType := range fieldTypes {
		fields = append(fields, fmt.Sprintf(`{"name":"f%d","type":%q}`, i, fieldType))
	}
	return fmt.Sprintf("{\"type\":\"record\",\"namespace\":\"shop\",\"name\":%q,\n\"fields\":[%s]}\n", name, strings.Join(fields, ","))
}

// repository returns the directory kafka of a work tree.
func repository(t *testing.T, manifests string, others files) string {
	t.Helper()
	all := files{"repo/.git/config": "[core]\n", "repo/kafka/a.yaml": manifests, "outside.json": "{}"}
	for name, content := range others {
		all["repo/"+name] = content
	}
	return filepath.Join(all.write(t), "repo", "kafka")
}

// graph lists each subject with its type and references.
func graph(s *Set) string {
	var lines []string
	for _, m := range s.Manifests {
		schema := m.Object.(*meta.KafkaSchema)
		line := strings.TrimSpace(schema.KafkaName() + " " + schema.Spec.Type)
		for _, to := range schema.Spec.References {
			line += " " + to.Name + "=" + to.Subject
		}
		lines = append(lines, line)
	}
	slices.Sort(lines)
	return strings.Join(lines, "; ")
}

var shop = files{
	"proto/shop/order.proto": proto("shop", "message Order { common.Money m = 1; google.protobuf.Timestamp t = 2; }",
		"common/money.proto", "google/protobuf/timestamp.proto"),
	"proto/shop/common/money.proto": proto("shop.common2", "message Other {}"),
	"proto/common/money.proto":      proto("common", "message Money { units.Unit u = 1; }", "units/unit.proto"),
	"vendor/units/unit.proto":       proto("units", "message Unit { int64 n = 1; }"),
	"avro/orders/order.avsc":        record("Order", "Address", "shop.Country", "Address"),
	"avro/common/address.avsc":      record("Address", "Country"),
	"avro/common/country.AVSC":      record("Country", "string"),
	"avro/broken.avsc":              "{",
	"avro/events.avsc":              `["shop.Country"]`,
	"avro/record.json":              record("Plain", "long"),
	"json/order.json":               `{"properties":{"default":{"$ref":"./parts/to.json#/$defs/a"},"b":{"const":{"$ref":"x"}}}}`,
	"json/parts/to.json":            `{"$defs":{"a":{"$ref":"../../kafka/point.yaml"}}}`,
	"kafka/point.yaml":              "metadata: {}\nproperties:\n  y: {type: number}\n",
}

func TestSchemaFilesBringTheirImports(t *testing.T) {
	t.Parallel()
	const unit = "units/unit.proto PROTOBUF"
	order := fromFile("o", "../proto/shop/order.proto")
	for manifests, want := range map[string]string{
		order: "common/money.proto PROTOBUF units/unit.proto=units/unit.proto; o PROTOBUF common/money.proto=common/money.proto; " + unit,
		order + fromFile("money", "../proto/common/money.proto"):                                                        "money PROTOBUF units/unit.proto=units/unit.proto; o PROTOBUF common/money.proto=money; " + unit,
		order + "  references: [{name: common/money.proto, subject: elsewhere}]":                                        "o PROTOBUF common/money.proto=elsewhere",
		fromFile("o", "../avro/orders/order.avsc"):                                                                      "o shop.Country=shop.Country shop.Address=shop.Address; shop.Address shop.Country=shop.Country; shop.Country",
		fromFile("e", "../avro/events.avsc") + "  subject: ':.team:e'\n" + fromFile("c", "../avro/common/country.AVSC"): ":.team:e shop.Country=:.:c; c",
		fromFile("r", "../avro/record.json"):                                                                            "r",
		fromFile("o", "../json/order.json"):                                                                             "kafka/point.yaml JSON; o JSON ./parts/to.json=parts/to.json; parts/to.json JSON ../../kafka/point.yaml=kafka/point.yaml",
	} {
		others, windows := maps.Clone(shop), files{}
		if !strings.Contains(manifests, "json/order") {
			delete(others, "kafka/point.yaml")
		}
		for name, content := range others {
			windows[name] = "\ufeff" + strings.ReplaceAll(content, "\n", "\r\n")
		}
		dir := repository(t, manifests, others)
		s := readSet(t, dir)
		expect(t, manifests, s.Result(), "")
		if got := graph(s); got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", manifests, got, want)
		}
		report := Paths([]string{dir}, nil)
		expect(t, "validate", report, "")

		var rendered, fromWindows strings.Builder
		testutil.Must(t, s.Render(&rendered, io.Discard))
		testutil.Must(t, readSet(t, repository(t, manifests, windows)).Render(&fromWindows, io.Discard))
		if text := rendered.String(); text != fromWindows.String() || strings.Contains(text, "schemaFile") || strings.Contains(text, `"true"`) {
			t.Errorf("%s\n%s", text, &fromWindows)
		}
		if !strings.Contains(manifests, "elsewhere") { // a registry takes what was rendered
			plain := readSet(t, files{"a.yaml": rendered.String()}.write(t))
			testutil.Must(t, plain.CheckAgainst(t.Context(), readSet(t, t.TempDir())))
			expect(t, rendered.String(), plain.Result(), "")
		}
	}
}

func TestFaultsOfSchemaFiles(t *testing.T) {
	t.Parallel()
	others := files{
		"s/a.proto": proto("p", "", "b.proto"), "s/b.proto": proto("p", "", "a.proto"),
		"s/lost.proto": proto("p", "", "absent.proto"), "s/up.proto": proto("p", "", "../../outside.proto"),
		"s/wrong.proto": proto("p", "message M { Absent a = 1; }", "ok.proto"), "s/ok.proto": proto("p", ""),
		"s/lost.avsc": record("A", "Absent"), "s/twice.avsc": record("B", "C"),
		"s/c1.avsc": record("C", "int"), "s/c2.avsc": record("C", "long"),
		"s/lost.json": `{"$ref":"absent.json"}`, "s/up.json": `{"$ref":"../../outside.json"}`,
		"s/url.json":  `{"$ref":"urn:shop:absent"}`,
		"s/both.json": `{"allOf":[{"$ref":"id.json"},{"$ref":"d/d.json"}]}`, "s/d/d.json": `{"$ref":"id.json"}`,
		"s/id.json": `{"type":"string"}`, "s/d/id.json": `{"type":"number"}`,
		"s/huge.json": strings.Repeat(" ", limits.RegistrySchemaBytes) + "{}", "s/empty.avsc": "", "s/cut.json": "{",
		"s/link.json": "->../../outside.json", "s/git.json": "->../.git/config", "s/dir": "->../..",
		"s/key.json": "->key.pem", "s/key.pem": "{}", "s/conflict.avsc": "<<<<<<< HEAD\n",
	}
	for path, want := range map[string]string{
		"../s/a.proto": "../s/a.proto -> ../s/b.proto -> ../s/a.proto", "../s/lost.proto": "no such file", "../s/up.proto": "without . and ..",
		"../s/wrong.proto": "Absent", "../s/lost.avsc": "no readable .avsc file", "../s/twice.avsc": "both ../s/c1.avsc and ../s/c2.avsc",
		"../s/lost.json": "no such file", "../s/up.json": "outside", "../s/url.json": "no URL is fetched", "../s/both.json": "would both be",
		"../s/huge.json": "more than", "../s/empty.avsc": "empty", "../s/cut.json": "cut.json", "../s/conflict.avsc": "merge conflict",
		"../s/link.json": "outside", "../s/git.json": "hidden", "../s/dir/outside.json": "outside", "../s/key.json": "must end in",
		"../../outside.json": "outside", "../../absent.json": "outside", "../.git/config": "hidden", "/a.json": "relative",
		"absent.avsc": "no such file", "../s": "not a regular file", "a.yaml": "no schema",
		"../s/ok.proto\n  type: JSON": "by its extension", "../s/ok.proto\n  schema: x": "remove one",
	} {
		s := readSet(t, repository(t, fromFile("a", path), others))
		expect(t, path, s.Result(), "error: "+want)
	}
	noWorkTree := files{"kafka/a.yaml": fromFile("a", "../a.json"), "a.json": "{}"}.write(t)
	expect(t, "no work tree", readSet(t, filepath.Join(noWorkTree, "kafka")).Result(), "error: outside")
	report := Paths([]string{"-"}, strings.NewReader(fromFile("a", "a.json")))
	expect(t, "stdin", report, "error: standard input")
}

func TestChangeOfAnImportIsChecked(t *testing.T) {
	t.Parallel()
	order := fromFile("o", "../avro/order.avsc")
	before := files{"avro/order.avsc": record("Order", "Address"), "avro/address.avsc": record("Address", "string")}
	after := maps.Clone(before)
	after["avro/address.avsc"] = record("Address", "string", "long")
	after["copy/a.yaml"] = order
	old, dir := repository(t, order, before), repository(t, order, after)
	has(t, "an import", outcome(t, dir, offline(t, Baseline{Dir: old})), "subject shop.Address", missingRule, "fails")
	has(t, "old manifests without their files", outcome(t, dir, offline(t, Baseline{Dir: filepath.Join(dir, "../copy")})), "the same file", "fails")
}

func TestSubmoduleMustBeCheckedOut(t *testing.T) {
	t.Parallel()
	dir := repository(t, "#", files{".gitmodules": "[submodule \"t\"]\n\tpath = kafka/team\n"})
	testutil.Must(t, os.Mkdir(filepath.Join(dir, "emptied"), 0o700))
	testutil.Must(t, os.Mkdir(filepath.Join(dir, "team"), 0o700))
	expect(t, "submodule", readSet(t, dir).Result(), "error: not checked out")
}

func TestBrokerReadsNoSchemaFile(t *testing.T) {
	t.Parallel()
	schema := meta.NewKafkaSchema("a")
	schema.Spec.SchemaFile = "a.avsc"
	_, refusal := rules.Decide(rules.Facts{}, rules.Change{After: schema})
	has(t, "the refusal", refusal.Error(), "kaas apply", "kaas diff --render")
}
