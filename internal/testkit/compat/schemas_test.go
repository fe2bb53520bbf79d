//go:build compat

package compat

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// The archive "schemas" has a killed broker with the registry in "data", and its restored backup,
// which no broker has opened yet, in "restored/data". The highest id is permanently deleted.
const (
	highestSchemaID = 5
	skippedIDs      = 10_000
)

func releasesWithRegistry(t *testing.T) []string {
	return slices.DeleteFunc(releasesWithMarks(t), func(commit string) bool {
		return commit == fifthRelease
	})
}

// registry is a broker with the schema registry on.
type registry struct {
	*instance
	url string
}

func startRegistry(t *testing.T, binary, dir string) registry {
	url := "http://" + harness.FreeAddress(t)
	flags := harness.Overrides("schema.registry.listeners="+url, "schema.registry.anonymous.enable=true")
	return registry{startBroker(t, binary, dir, flags...), url}
}

// call repeats a request until it succeeds, since the registry loads after the start.
func (r registry) call(method, path string, body any) (answer []byte) {
	r.t.Helper()
	testutil.Eventually(r.t, func() error {
		content := bytes.NewReader(value(json.Marshal(body))(r.t))
		request := value(http.NewRequestWithContext(r.ctx, method, r.url+path, content))(r.t)
		request.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		answer, err = io.ReadAll(response.Body)
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("%s %s: %s: %s", method, path, response.Status, answer)
		}
		return err
	})
	return bytes.TrimSpace(answer)
}

func (r registry) register(subject, format, schema string, references ...map[string]any) int {
	r.t.Helper()
	body := map[string]any{"schemaType": format, "schema": schema, "references": references}
	var registered struct{ ID int }
	answer := r.call(http.MethodPost, "/subjects/"+subject+"/versions", body)
	testutil.Must(r.t, json.Unmarshal(answer, &registered))
	return registered.ID
}

func (r registry) schemas() (lines []string) {
	for _, path := range []string{
		"/subjects?deleted=true", "/subjects/orders-value/versions/1", "/subjects/money/versions/1",
		"/subjects/payments-value/versions/1", "/subjects/retired/versions/1?deleted=true",
		"/subjects/money/versions/1/referencedby", "/config/orders-value",
	} {
		lines = append(lines, path+" "+string(r.call(http.MethodGet, path, nil)))
	}
	return lines
}

func TestWriteReleasedSchemas(t *testing.T) {
	binary := releaseToWrite(t)
	dir := t.TempDir()
	r := startRegistry(t, binary, dir)
	r.register("orders-value", "AVRO", `{"type":"record","name":"Order","fields":[{"name":"n","type":"long"}]}`)
	r.call(http.MethodPut, "/config/orders-value", map[string]string{"compatibility": "FULL"})
	r.register("money", "PROTOBUF", `syntax = "proto3"; message Money { int64 cents = 1; }`)
	r.register("payments-value", "PROTOBUF",
		`syntax = "proto3"; import "money.proto"; message Payment { Money amount = 1; }`,
		map[string]any{"name": "money.proto", "subject": "money", "version": 1})
	r.register("retired", "JSON", `{"type":"string"}`)
	r.call(http.MethodDelete, "/subjects/retired", nil)
	if id := r.register("purged", "AVRO", `"double"`); id != highestSchemaID {
		t.Fatalf("the last schema has id %d", id)
	}
	r.call(http.MethodDelete, "/subjects/purged", nil)
	r.call(http.MethodDelete, "/subjects/purged?permanent=true", nil)
	contents := r.schemas()
	backup := filepath.Join(t.TempDir(), "backup")
	run(t, dir, binary, "backup", backup, "--override", "log.dirs=data")
	r.stop(syscall.SIGKILL)
	run(t, dir, binary, "restore", backup, "--override", "log.dirs=restored/data")
	pack(t, dir, "schemas", contents)
}

func TestReleasedSchemasAreServed(t *testing.T) {
	t.Parallel()
	for _, commit := range releasesWithRegistry(t) {
		for place, usedIDs := range map[string]int{".": highestSchemaID, "restored": highestSchemaID + skippedIDs} {
			r := startRegistry(t, program(t, "KAAS_BIN"), filepath.Join(unpack(t, commit, "schemas"), place))
			if got, want := r.schemas(), storedContents(t, commit, "schemas"); !slices.Equal(got, want) {
				t.Errorf("%s in %s: got %q, want %q", commit, place, got, want)
			}
			if id := r.register("new", "AVRO", `"boolean"`); id <= usedIDs {
				t.Errorf("%s in %s: a new schema has id %d, want one above %d", commit, place, id, usedIDs)
			}
		}
	}
}

// TestReleasedSchemaIDsAreNotUsedAgain has the marks without _schemas, from which a start would
// make them again. Those of "restored" have been in a backup.
func TestReleasedSchemaIDsAreNotUsedAgain(t *testing.T) {
	t.Parallel()
	const marks = "data/kaas-schema-ids"
	for _, commit := range releasesWithGaps(t) {
		for _, place := range []string{".", "restored"} {
			dir, stored := t.TempDir(), filepath.Join(unpack(t, commit, "schemas"), place)
			testutil.Must(t, os.CopyFS(filepath.Join(dir, marks), os.DirFS(filepath.Join(stored, marks))))
			r := startRegistry(t, program(t, "KAAS_BIN"), dir)
			if id := r.register("new", "AVRO", `"boolean"`); id != highestSchemaID+1 {
				t.Errorf("%s in %s: a new schema has id %d, want %d", commit, place, id, highestSchemaID+1)
			}
		}
	}
}
