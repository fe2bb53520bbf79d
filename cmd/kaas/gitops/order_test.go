package gitops

import (
	"slices"
	"testing"

	"kaas/meta"
)

func TestAdministratorsGainFirstAndLoseLast(t *testing.T) {
	t.Parallel()
	user := func(name, resource, operations string) string {
		return manifest("KafkaUser", name, "authorization: {acls: [{resource: {"+resource+"}, operations: ["+operations+"]}]}")
	}
	var running []meta.Object
	for _, m := range readDir(t, user("a", "type: cluster", "Alter"), user("z", "type: cluster", "Describe"), topic("old", "")).Manifests {
		running = append(running, m.Object)
	}
	p := newPlan(Options{})
	p.prune(p.compare(readDir(t, user("a", "type: cluster", "Describe"), user("m", "type: topic, name: t", "Read"),
		user("z", "type: cluster", "Describe, Alter"), topic("new", ""), secret("cluster-broker-passwords", "x")).Manifests, running, fieldsOf))
	p.order(nil)
	var got []string
	for _, c := range slices.Concat(p.steps...) {
		got = append(got, c.Name.Name)
	}
	if want := []string{"cluster-broker-passwords", "z", "new", "m", "old", "a"}; !slices.Equal(got, want) {
		t.Errorf("the order is %v, want %v", got, want)
	}
}
