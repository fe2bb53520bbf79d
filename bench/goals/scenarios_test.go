package goals_test

import (
	"strings"
	"testing"

	"kaas/bench"
	"kaas/bench/goals"
)

func TestEachTargetHasAScenario(t *testing.T) {
	t.Parallel()
	var list strings.Builder
	command := bench.Command()
	command.SetOut(&list)
	command.SetArgs([]string{"--list"})
	if err := command.Execute(); err != nil {
		t.Fatal(err)
	}
	var names []string
	for line := range strings.Lines(list.String()) {
		names = append(names, strings.Fields(line)[0])
	}
	if unknown := goals.TargetsWithoutScenario(names); len(unknown) > 0 {
		t.Errorf("these targets name no scenario: %q", unknown)
	}
}
