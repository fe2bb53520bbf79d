//go:build kubernetes

package brokers

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
)

func TestSchemaTopicFromABackupUsesNoIDAgain(t *testing.T) {
	env, err := shared.Get()
	must(t, err)
	c := newManifestCluster(t, env)
	c.StartOperator()
	c.Start(0, 1)
	registry, err := sr.NewClient(sr.URLs(c.Node(0).SchemaRegistryURL))
	must(t, err)
	register := func(field string) int {
		t.Helper()
		version, err := registry.CreateSchema(t.Context(), field, sr.Schema{Schema: paymentSchema(field)})
		must(t, err)
		return version.ID
	}
	restart := func(withRegistry bool) {
		t.Helper()
		c.Stop(0)
		c.Stop(1)
		c.Brokers.SchemaRegistry = withRegistry
		c.Start(0, 1)
	}

	saved := register("saved")
	backup := filepath.Join(t.TempDir(), "backup")
	c.kaasOnVolume("backup", backup)
	lost := register("lost")
	c.kaasOnVolume("restore", backup, "--topic", "_schemas")
	restart(false)
	c.kaasOnVolume("trash", "restore", "_schemas", "--replace")
	restart(true)

	if id := register("next"); id <= saved+10_000 {
		t.Errorf("the first id after the restore is %d, and the last before it was %d", id, lost)
	}
	if id := register("saved"); id != saved {
		t.Errorf("the saved schema has id %d, want %d", id, saved)
	}
	schema, err := registry.SchemaByID(t.Context(), lost)
	refusal, ok := errors.AsType[*sr.ResponseError](err)
	if !ok || refusal.ErrorCode != sr.ErrSchemaNotFound.Code {
		t.Errorf("the lost id %d: got %q and %v, want SCHEMA_NOT_FOUND", lost, schema.Schema, err)
	}
}
