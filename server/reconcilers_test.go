package server

import (
	"context"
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

func TestReconcilersRunWithoutABroker(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, manifest := range map[string]string{
		"orders":   "kind: KafkaTopic\nspec: {}",
		"defaults": "kind: KafkaBrokerConfig\nspec: {config: {max.connections: 7}}",
		"readers":  "kind: KafkaGroupConfig\nspec: {config: {consumer.session.timeout.ms: 50000}}",
		"alice":    "kind: KafkaUser\nspec: {}",
	} {
		text := "apiVersion: kaas.io/v1alpha1\nmetadata: {name: " + name + "}\n" + manifest + "\n"
		testutil.Must(t, os.WriteFile(filepath.Join(dir, name+".yaml"), []byte(text), 0o600))
	}
	store, err := filestore.Open(filestore.Options{Dir: dir, Logger: obs.Discard()})
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, store.Close()) })
	cfg, _, err := config.LoadBroker(nil, nil, []string{"num.partitions=3"})
	testutil.Must(t, err)

	r := NewReconcilers(store, cfg, obs.Discard(), kube.ReconcilerHooks{})
	testutil.Must(t, r.Start(t.Context()))
	t.Cleanup(func() { testutil.Must(t, r.Shutdown(context.Background())) })

	topic, err := store.Get(t.Context(), meta.KindTopic, "orders")
	testutil.Must(t, err)
	if status := topic.(*meta.KafkaTopic).Status; status.TopicID == (meta.UUID{}) || status.PartitionCount != 3 {
		t.Errorf("topic status after Start: %+v", status)
	}
	if total, _ := cfg.CurrentMaxConnections(); total != 7 {
		t.Errorf("max.connections is %d", total)
	}
	testutil.Await(t, "all four resources are ready", func() bool {
		ready := 0
		for of, n := range store.Census() {
			if of.Ready == "True" {
				ready += n
			}
		}
		return ready == 4
	})
}
