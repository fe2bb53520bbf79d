package validate

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kaas/cmd/kaas/cli"
	"kaas/internal/testkit/testutil"
	"kaas/registry"
	"kaas/registry/rest"
)

const (
	idField      = `{"name":"id","type":"long"}`
	noteField    = `{"name":"note","type":"string"}`
	safeField    = `{"name":"note","type":"string","default":""}`
	addressField = `{"name":"to","type":"Address"}`
	missingRule  = "READER_FIELD_MISSING_DEFAULT_VALUE"
)

// avro returns the manifest of a record. Its subject is the name in lower case, and more has lines of the spec.
func avro(name, more string, fields ...string) string {
	text := fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
	return manifest("KafkaSchema", strings.ToLower(name), "  "+more+"\n  schema: |\n    "+text)
}

func usesAddress(version int) string {
	return fmt.Sprintf("references: [{name: Address, subject: address, version: %d}]", version)
}

func directoryWith(t *testing.T, content string) string {
	dir := t.TempDir()
	testutil.Must(t, os.WriteFile(filepath.Join(dir, "s.yaml"), []byte(content), 0o600))
	return dir
}

// outcome is the report's text, and "passes" or the error.
func outcome(t *testing.T, dir string, compare func(*Schemas) error) string {
	s, err := ReadSchemas(dir)
	if err == nil {
		err = compare(s)
	}
	if err != nil {
		return err.Error()
	}
	var out strings.Builder
	testutil.Must(t, s.Result().Write(&out, false))
	if s.Err(false) != nil {
		return out.String() + "fails"
	}
	return out.String() + "passes"
}

func offline(t *testing.T, b Baseline) func(*Schemas) error {
	if b.Level == "" {
		b.Level = "BACKWARD"
	}
	if b.Policy == "" {
		b.Policy = "STRICT"
	}
	return func(s *Schemas) error { return s.CompareWithDirectory(t.Context(), b) }
}

func online(t *testing.T, handler http.Handler) func(*Schemas) error {
	return func(s *Schemas) error {
		server := httptest.NewServer(handler)
		defer server.Close()
		o := cli.Options{Bootstrap: "unused:1", Overrides: []string{"schema.registry.url=" + server.URL}, Timeout: time.Minute, Err: io.Discard}
		return cli.RunSchemas(t.Context(), o, func(ctx context.Context, remote *cli.SchemaSession) error {
			return s.CompareWithRegistry(ctx, remote)
		})
	}
}

// registryWith has applied some revisions of a directory.
func registryWith(t *testing.T, revisions ...string) (*memoryRegistry, http.Handler) {
	reg := newMemoryRegistry()
	for _, content := range revisions {
		s, err := ReadSchemas(directoryWith(t, content))
		testutil.Must(t, err)
		for _, m := range s.manifests {
			_, err := reg.apply(t.Context(), m.Manifest)
			testutil.Must(t, err)
		}
	}
	logger := slog.New(slog.DiscardHandler)
	return reg, rest.New(rest.Options{Service: registry.New(registry.Options{Log: reg, Logger: logger}), Logger: logger})
}

// has checks for texts. One that begins with "!" must be absent.
func has(t *testing.T, what, got string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if text, absent := strings.CutPrefix(text, "!"); strings.Contains(got, text) == absent {
			t.Errorf("%s: %q (wanted: %v) in:\n%s", what, text, !absent, got)
		}
	}
}

func TestSchemaChangesGetTheSameVerdictOfflineAndFromARegistry(t *testing.T) {
	t.Parallel()
	order, address := avro("Order", "", idField), avro("Address", "", idField)
	user := func(version int, fields ...string) string {
		return avro("Order", usesAddress(version), append(fields, addressField)...)
	}
	protobuf := func(field string) string {
		return manifest("KafkaSchema", "p", "  type: PROTOBUF\n  schema: |\n    syntax = \"proto3\"; // a comment\n    message P { "+field+" }")
	}
	json := func(kind string) string {
		return manifest("KafkaSchema", "j", "  type: JSON\n  schema: '{\"properties\":{\"n\":{\"type\":\""+kind+"\"}}}'")
	}
	lenient := func(manifest string) string {
		return strings.Replace(manifest, "  type:", "  compatibilityPolicy: LENIENT\n  type:", 1)
	}
	wide, narrow := protobuf("int64 a = 1;"), protobuf("int32 a = 1;")
	freeAddress := func(fields ...string) string { return avro("Address", "compatibility: NONE", fields...) }
	for name, c := range map[string]struct {
		before, after string
		want          []string
	}{
		"unchanged":      {order, order + manifest("KafkaTopic", "t", "  partitons: 1"), []string{"resources: 1, new versions: 0, errors: 0, warnings: 0", "passes"}},
		"from Windows":   {order + protobuf("int32 a = 1;"), "\ufeff" + strings.ReplaceAll(order+protobuf("int32 a = 1;"), "\n", "\r\n"), []string{"new versions: 0", "passes"}},
		"compatible":     {order, avro("Order", "", idField, safeField), []string{"new versions: 1", "passes"}},
		"new subject":    {order, order + address, []string{"new versions: 1", "passes"}},
		"broken":         {order, avro("Order", "", idField, noteField), []string{"s.yaml:2: error: subject order: ", missingRule, "note", "version 1", "fails"}},
		"Protobuf":       {protobuf("int32 a = 1;"), protobuf("string a = 1;"), []string{"error: subject p: ", "version 1", "fails"}},
		"JSON Schema":    {json("number"), json("string"), []string{"error: subject j: ", "version 1", "fails"}},
		"invalid":        {order, avro("Order", "", `{"name":"id","type":"lnog"}`), []string{"lnog", "fails"}},
		"misspelt field": {order, avro("Order", "compatibilty: FULL", idField), []string{"compatibilty", "fails"}},
		"misspelt level": {order, avro("Order", "compatibility: FUL", idField), []string{"FUL", "fails"}},
		"misspelt kind":  {order, order + strings.Replace(address, "KafkaSchema", "KafkaShema", 1), []string{"KafkaShema", "fails"}},
		"other group":    {order, order + strings.Replace(address, "kaas.io", "kass.io", 1), []string{"kass.io", "fails"}},
		"damaged YAML":   {order, order + "---\n{[", []string{"fails"}},
		"subject twice":  {order, order + avro("Other", "subject: order", idField), []string{"also has the manifest at", "fails"}},
		"a circle":       {order, avro("Order", "references: [{name: Order, subject: order}]", idField), []string{"leads back to it", "fails"}},
		"no reference":   {order, user(0), []string{"address", "fails"}},

		"altered values":  {wide, narrow, []string{"error: subject p: ", "FIELD_VALUES_MAY_CHANGE", "compatibilityPolicy=LENIENT", "fails"}},
		"made lenient":    {wide, lenient(narrow), []string{"warning: subject p: FIELD_VALUES_MAY_CHANGE", "sets compatibilityPolicy to LENIENT", "passes"}},
		"strict again":    {lenient(wide), strings.Replace(lenient(narrow), "LENIENT", "STRICT", 1), []string{"FIELD_VALUES_MAY_CHANGE", "fails"}},
		"misspelt policy": {wide, strings.Replace(lenient(wide), "LENIENT", "LAX", 1), []string{"spec.compatibilityPolicy", "fails"}},

		"lowered":          {avro("Order", "compatibility: FULL", idField), avro("Order", "compatibility: BACKWARD", idField), []string{"warning: subject order: the manifest lowers compatibility from FULL to BACKWARD\n", "passes"}},
		"lowered to pass":  {order, avro("Order", "compatibility: NONE", idField, noteField), []string{"from BACKWARD to NONE, and only that lets its schema pass", missingRule, "passes"}},
		"raised":           {order, avro("Order", "compatibility: FULL_TRANSITIVE", idField), []string{"warnings: 0", "passes"}},
		"raised and broke": {order, avro("Order", "compatibility: FULL"), []string{missingRule, "fails"}},

		"both changed":        {user(0) + address, user(0, safeField) + avro("Address", "", idField, safeField), []string{"new versions: 2", "passes"}},
		"both with a pin":     {user(1) + address, user(2) + avro("Address", "", idField, safeField), []string{"new versions: 2, errors: 0, warnings: 0", "passes"}},
		"user broken by it":   {user(0) + freeAddress(idField), user(0) + freeAddress(idField, noteField), []string{"error: subject order: ", missingRule, "fails"}},
		"user kept by a pin":  {user(1) + freeAddress(idField), user(1) + freeAddress(idField, noteField), []string{"new versions: 1", "passes"}},
		"user broken by pin":  {user(1) + freeAddress(idField), user(2) + freeAddress(idField, noteField), []string{"error: subject order: ", missingRule, "fails"}},
		"new with its import": {protobuf(""), user(1) + address, []string{"new versions: 2", "passes"}},
	} {
		dir := directoryWith(t, c.after)
		has(t, name+", offline", outcome(t, dir, offline(t, Baseline{Dir: directoryWith(t, c.before)})), c.want...)
		registry, handler := registryWith(t, c.before)
		image := registry.Image()
		has(t, name+", with a registry", outcome(t, dir, online(t, handler)), c.want...)
		if registry.Image() != image {
			t.Errorf("%s: the check has changed the registry", name)
		}
	}

	// A setting ends with its line. The REST API does not say which settings are a manifest's.
	without := func(before, after string) string {
		return outcome(t, directoryWith(t, after), offline(t, Baseline{Dir: directoryWith(t, before)}))
	}
	has(t, "policy removed", without(lenient(wide), narrow), "FIELD_VALUES_MAY_CHANGE", "fails")
	has(t, "level removed", without(avro("Order", "compatibility: FULL", idField), avro("Order", "")),
		"lowers compatibility from FULL to BACKWARD", "passes")
}

func TestSchemaCheckUsesWhatOnlyARegistryKnows(t *testing.T) {
	t.Parallel()
	const transitive = "compatibility: BACKWARD_TRANSITIVE"
	first, second := avro("Order", transitive, idField), avro("Order", transitive, idField, safeField)
	third := directoryWith(t, avro("Order", transitive, idField, noteField))
	_, handler := registryWith(t, first+avro("Address", "", idField), second)
	change := func(method, path, body string) {
		answer := httptest.NewRecorder()
		handler.ServeHTTP(answer, httptest.NewRequest(method, path, strings.NewReader(body)))
		if answer.Code != http.StatusOK {
			t.Fatalf("%s %s: %s", method, path, answer.Body)
		}
	}
	has(t, "transitive", outcome(t, third, online(t, handler)), missingRule, "version 1", "fails")
	has(t, "transitive, offline", outcome(t, third, offline(t, Baseline{Dir: directoryWith(t, second)})), "note: subject order: BACKWARD_TRANSITIVE also covers", "passes")
	has(t, "reverted", outcome(t, directoryWith(t, first), online(t, handler)), "that of version 1, so version 2 stays the latest", "passes")
	user := directoryWith(t, avro("User", usesAddress(1), addressField))
	has(t, "a reference without a manifest", outcome(t, user, online(t, handler)), "passes")
	change(http.MethodDelete, "/subjects/order/versions/1", "")
	has(t, "after a deletion", outcome(t, third, online(t, handler)), "passes")
	change(http.MethodPut, "/config", `{"compatibility":"FORWARD"}`)
	has(t, "the global level", outcome(t, directoryWith(t, avro("Address", "")), online(t, handler)), missingRule, "fails")
	change(http.MethodPut, "/mode", `{"mode":"READONLY"}`)
	has(t, "read-only", outcome(t, user, online(t, handler)), "error: subject user", "fails")
}

func TestSchemaCheckDoesNotPassByAccident(t *testing.T) {
	t.Parallel()
	order := avro("Order", "", idField)
	dir, empty := directoryWith(t, order), directoryWith(t, manifest("KafkaTopic", "t", "  partitions: 1"))
	against := func(content string) func(*Schemas) error { return offline(t, Baseline{Dir: directoryWith(t, content)}) }
	has(t, "no directory", outcome(t, dir+"x", against(order)), "no such file")
	has(t, "no schema", outcome(t, empty, against(order)), "has no KafkaSchema")
	has(t, "no old directory", outcome(t, dir, offline(t, Baseline{Dir: dir + "x", AllowEmpty: true})), "--against: cannot read")
	has(t, "no old schema", outcome(t, dir, offline(t, Baseline{Dir: empty})), "--allow-empty")
	has(t, "the first schema", outcome(t, dir, offline(t, Baseline{Dir: empty, AllowEmpty: true})), "passes")
	has(t, "the same directory", outcome(t, dir, offline(t, Baseline{Dir: dir + "/."})), "it is the directory that is checked")
	has(t, "a damaged old file", outcome(t, dir, against("{[")), "an earlier version may be missing", "fails")
	has(t, "a damaged old file beside it", outcome(t, dir, against(order+"---\n{[")), "passes")
	has(t, "an invalid old schema", outcome(t, dir, against(avro("Order", "", "1"))), "its earlier schema at", "fails")
	has(t, "a removed manifest", outcome(t, dir, against(order+avro("Old", ""))), "note: subject old: its manifest is gone", "passes")
	asLong := Baseline{Dir: directoryWith(t, avro("Order", "", idField)), Policy: "lenient"}
	asDouble := directoryWith(t, avro("Order", "", `{"name":"id","type":"double"}`))
	has(t, "the default policy", outcome(t, asDouble, offline(t, asLong)), "warning: subject order: LOSSY_PROMOTION", "passes")
	has(t, "the default level", outcome(t, dir, offline(t, Baseline{Dir: directoryWith(t, avro("Order", "", idField, noteField)), Level: "full"})), missingRule)

	outside := avro("Order", usesAddress(3), addressField)
	has(t, "an outside reference", outcome(t, directoryWith(t, outside), against(outside)), "it is unchanged, and is not checked", "passes")
	has(t, "a change with it", outcome(t, directoryWith(t, avro("Order", usesAddress(3), addressField, noteField)), against(outside)), "fails")
	address := avro("Address", "", idField)
	moved := directoryWith(t, avro("Order", usesAddress(4), addressField)+address)
	has(t, "a moved pin", outcome(t, moved, against(outside+address)), "warning: subject order: its reference Address moves")

	for status, body := range map[int]string{
		http.StatusOK: "{}", http.StatusNotFound: `{"error_code":404,"message":"No route."}`, http.StatusUnauthorized: "",
		http.StatusForbidden: `{"error_code":40301,"message":"Denied."}`, http.StatusInternalServerError: `{"error_code":50001,"message":"Broken."}`,
	} {
		answer := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			fmt.Fprint(w, body)
		})
		has(t, fmt.Sprint("status ", status), outcome(t, dir, online(t, answer)), "nothing was checked", "!passes")
	}
}

func TestAManifestKeepsItsInvalidNamesOffline(t *testing.T) {
	t.Parallel()
	rows := func(name, fields string) string {
		return manifest("KafkaSchema", name, "  type: PROTOBUF\n  schema: |\n"+
			"    syntax = \"proto3\"; package shop-db.public; message Row { "+fields+" }")
	}
	before := offline(t, Baseline{Dir: directoryWith(t, rows("old", "int32 a = 1;"))})
	for after, want := range map[string][]string{
		rows("old", "int32 a = 1; int32 b = 2;"):      {"new versions: 1", "passes"},
		rows("old", "string a = 1;"):                  {"incompatible", "fails"},
		rows("old", "int32 a = 1;") + rows("new", ""): {"subject new: ", "validateNewSchemas", "fails"},
	} {
		has(t, after, outcome(t, directoryWith(t, after), before), want...)
	}
}
