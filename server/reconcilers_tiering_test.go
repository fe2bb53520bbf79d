package server

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/kube"
	"kaas/kube/filestore"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/obs"
)

func TestTieringStaysInForceWhenItsFieldGoesMissing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const head = "apiVersion: kaas.io/v1alpha1\nkind: KafkaTopic\n"
	for name, spec := range map[string]string{
		"events":   "{config: {remoteStorageEnable: true, remoteLogDeleteOnDisable: true, localRetentionMs: 1000, retentionMs: -1}}",
		"misspelt": "{config: {remoteStorageEnable: false, remoteLogDeleteOnDisable: true}, confg: {remoteStorageEnable: true}}",
	} {
		testutil.Must(t, os.WriteFile(filepath.Join(dir, name+".yaml"), []byte(head+"metadata: {name: "+name+"}\nspec: "+spec+"\n"), 0o600))
	}
	store, err := filestore.Open(filestore.Options{Dir: dir, Logger: obs.Discard()})
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, store.Close()) })
	cfg, _, err := config.LoadBroker(nil, nil, []string{"object.storage.url=s3://backups", "remote.log.storage.system.enable=true"})
	testutil.Must(t, err)
	r := NewReconcilers(store, cfg, obs.Discard(), kube.ReconcilerHooks{})
	testutil.Must(t, r.Start(t.Context()))
	t.Cleanup(func() { testutil.Must(t, r.Shutdown(context.Background())) })
	get := func(name string) *meta.KafkaTopic {
		object, err := store.Get(t.Context(), meta.KindTopic, name)
		testutil.Must(t, err)
		return object.(*meta.KafkaTopic)
	}
	if topic, err := config.ParseTopic(cfg, get("misspelt").Status.Config); err != nil || topic.RemoteLogDeleteOnDisable {
		t.Errorf("an incomplete spec deletes remote records: %+v, %v", topic, err)
	}
	before := get("events").Status.Config
	if topic, err := config.ParseTopic(cfg, before); err != nil || !topic.RemoteStorageEnable || topic.LocalRetentionMs != 1000 {
		t.Fatalf("%+v, %v", topic, err)
	}

	_, err = store.Patch(t.Context(), meta.KindTopic, "events", []byte(`{"spec":{"config":{"remoteStorageEnable":null,"retentionMs":null}}}`))
	testutil.Must(t, err)
	testutil.Await(t, "the spec is refused", func() bool { return !get("events").Ready() })
	if after := get("events").Status.Config; !maps.Equal(before, after) {
		t.Errorf("in force: %v, want %v", after, before)
	}
}
