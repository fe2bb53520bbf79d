package kube_test

import (
	"context"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/kube"
	"kaas/kube/rules"
	"kaas/meta"
)

func startConfigs(t *testing.T, store meta.ResourceStore) (*appliedConfig, *kube.ConfigReconciler) {
	t.Helper()
	applied := &appliedConfig{}
	r, err := kube.StartConfigs(t.Context(), kube.ConfigOptions{
		Kind: meta.KindGroupConfig, Store: store, Logger: testLogger(t),
		Apply: func(configs meta.NamedConfigs) {
			applied.mu.Lock()
			defer applied.mu.Unlock()
			applied.now = fmt.Sprint(configs)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return applied, r
}

// Configs of groups: refused whole or taken whole, what is in force stays over a
// restart, the oldest of two wins, files by hand count, other kinds do not.
func TestNamedConfigWholeLife(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	manifest := func(kind, name, spec string) string {
		return "apiVersion: kaas.io/v1alpha1\nkind: " + kind + "\nmetadata:\n  name: " + name + "\nspec:\n" + spec
	}
	write(t, filepath.Join(dir, "g.yaml"), manifest("KafkaGroupConfig", "plain", "  name: A/b\n  config: {consumerSessionTimeoutMs: 50000}\n"))
	write(t, filepath.Join(dir, "m.yaml"), manifest("KafkaClientMetrics", "plain", "  config: {interval.ms: 5}\n"))
	s := openStore(t, dir)
	applied, r := startConfigs(t, s)
	expect := func(want string) {
		t.Helper()
		eventually(t, want, func() bool { return applied.load() == want })
	}
	reason := func(name, want string) {
		t.Helper()
		eventually(t, name+" is "+want, func() bool {
			object, err := s.Get(context.Background(), meta.KindGroupConfig, name)
			if err != nil {
				return false
			}
			c := object.(*meta.KafkaConfig)
			ready := meta.FindCondition(c.Status.Conditions, meta.ConditionReady)
			return ready != nil && ready.Reason == want && c.Status.ObservedGeneration == c.Metadata.Generation
		})
	}
	expect("map[A/b:map[consumer.session.timeout.ms:50000]]")
	reason("plain", "Reconciled")
	// Refused whole; what was in force stays, over a restart, too.
	if _, err := s.Patch(t.Context(), meta.KindGroupConfig, "plain", []byte(`{"spec":{"config":{"bad.key":"1","consumerSessionTimeoutMs":60000}}}`)); err != nil {
		t.Fatal(err)
	}
	reason("plain", "InvalidConfig")
	expect("map[A/b:map[consumer.session.timeout.ms:50000]]")
	r.Close()
	applied, r = startConfigs(t, s)
	defer func() { r.Close() }()
	if got := applied.load(); got != "map[A/b:map[consumer.session.timeout.ms:50000]]" {
		t.Error(got)
	}
	if _, err := s.Patch(t.Context(), meta.KindGroupConfig, "plain", []byte(`{"spec":{"config":{"bad.key":null}}}`)); err != nil {
		t.Fatal(err)
	}
	expect("map[A/b:map[consumer.session.timeout.ms:60000]]")
	// A second one of the same group is harmless and says so.
	second := meta.NewKafkaConfig(meta.KindGroupConfig, "A/b")
	second.Spec.Config = map[string]any{"consumer.heartbeat.interval.ms": "6000"}
	if _, err := s.Create(t.Context(), second); err != nil {
		t.Fatal(err)
	}
	reason(second.Metadata.Name, "ConfigConflict")
	expect("map[A/b:map[consumer.session.timeout.ms:60000]]")
	if err := s.Delete(t.Context(), meta.KindGroupConfig, "plain", ""); err != nil {
		t.Fatal(err)
	}
	expect("map[A/b:map[consumer.heartbeat.interval.ms:6000]]")
	reason(second.Metadata.Name, "Reconciled")
	// By hand, with nothing set: it has no effect and is no mistake.
	write(t, filepath.Join(dir, "e.yaml"), manifest("KafkaGroupConfig", "empty", "  config: {}\n"))
	look(s, time.Minute)
	reason("empty", "Reconciled")
	expect("map[A/b:map[consumer.heartbeat.interval.ms:6000]]")
}

func TestOneMoreConfigIsCheckedAlone(t *testing.T) {
	t.Parallel()
	s := openStore(t, testutil.MemoryDir(t))
	create := func(name string) {
		config := meta.NewKafkaConfig(meta.KindQuota, name)
		config.Spec.Config = map[string]any{"producer_byte_rate": "1"}
		_, err := s.Create(t.Context(), config)
		testutil.Must(t, err)
	}
	const count = 50
	var checks, inForce atomic.Int64
	r, err := kube.StartConfigs(t.Context(), kube.ConfigOptions{
		Kind: meta.KindQuota, Store: s, Logger: testLogger(t),
		Facts: rules.Facts{CheckValues: func(meta.Object, map[string]string) error { checks.Add(1); return nil }},
		Apply: func(configs meta.NamedConfigs) { inForce.Store(int64(len(configs))) },
	})
	testutil.Must(t, err)
	defer r.Close()
	for i := range count {
		create(fmt.Sprint("clients/c", i))
	}
	eventually(t, "all are in force", func() bool { return inForce.Load() == count })
	if checks.Load() > 2*count { // its creation, and its status
		t.Errorf("%d checks for %d resources", checks.Load(), count)
	}
	if config, ofKind := s.ConfigFor(meta.KindQuota, "clients/c7"); config == nil || ofKind != count {
		t.Errorf("the store finds %v among %d", config, ofKind)
	}
}
