package kube_test

import (
	"context"
	"sync"
	"testing"

	"kaas/internal/testkit/storetest"
	"kaas/meta"
)

// editBefore edits a resource just before its first status is written, so that the
// write is a conflict.
type editBefore struct {
	meta.ResourceStore
	once  sync.Once
	patch string
	t     *testing.T
}

func (s *editBefore) UpdateStatus(ctx context.Context, object meta.Object) (meta.Object, error) {
	s.once.Do(func() {
		if _, err := s.Patch(ctx, object.ResourceKind(), object.Meta().Name, []byte(s.patch)); err != nil {
			s.t.Error(err)
		}
	})
	return s.ResourceStore.UpdateStatus(ctx, object)
}

// A config that is in force stays so when the edit that follows is refused, also when
// its own status could not be written any more.
func TestRefusedEditBeforeTheStatus(t *testing.T) {
	t.Parallel()
	const brokerKey, groupKey = "log.cleaner.threads", "streams.num.standby.replicas"
	id := int32(3)
	broker := meta.NewKafkaBrokerConfig(&id)
	broker.Spec.Config = map[string]any{brokerKey: "1"}
	group := meta.NewKafkaConfig(meta.KindGroupConfig, "g")
	group.Spec.Config = map[string]any{groupKey: "1"}
	for _, test := range []struct {
		name, key string
		object    meta.Object
		start     func(*testing.T, meta.ResourceStore) (func() string, func())
		want      string
	}{
		{"broker", brokerKey, broker, func(t *testing.T, s meta.ResourceStore) (func() string, func()) {
			applied, r := startBrokerConfig(t, s)
			return applied.load, r.Close
		}, "map[] map[" + brokerKey + ":1]"},
		{"group", groupKey, group, func(t *testing.T, s meta.ResourceStore) (func() string, func()) {
			applied, r := startConfigs(t, s)
			return applied.load, r.Close
		}, "map[g:map[" + groupKey + ":1]]"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			patch := `{"spec":{"config":{"bad.key":"1","` + test.key + `":"2"}}}`
			s := &editBefore{ResourceStore: openStore(t, t.TempDir()), patch: patch, t: t}
			load, stop := test.start(t, storetest.Plain(s))
			created, err := s.Create(t.Context(), test.object)
			if err != nil {
				t.Fatal(err)
			}
			status := func() *meta.ConfigStatus {
				object, err := s.Get(t.Context(), created.ResourceKind(), created.Meta().Name)
				if err != nil {
					t.Fatal(err)
				}
				return object.(interface{ ConfigStatus() *meta.ConfigStatus }).ConfigStatus()
			}
			eventually(t, "the edit is refused", func() bool {
				ready := meta.FindCondition(status().Conditions, meta.ConditionReady)
				return ready != nil && ready.Reason == "InvalidConfig"
			})
			if got := status().Config[test.key]; got != "1" {
				t.Errorf("status says %s=%q", test.key, got)
			}
			if got := load(); got != test.want {
				t.Errorf("in force: %s", got)
			}
			stop()
			load, stop = test.start(t, s)
			if got := load(); got != test.want {
				t.Errorf("in force after a restart: %s", got)
			}
			stop()
		})
	}
}
