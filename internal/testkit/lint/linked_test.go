package lint

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// linked returns the packages that the kaas binary is built from.
func linked(t *testing.T) []string {
	t.Helper()
	out, err := exec.Command("go", "list", "-deps", "kaas/cmd/kaas").Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.Fields(string(out))
}

// Scenarios, results and the control plane belong to kaas-bench. bench frames uses the client of bench/rig.
func TestBenchmarksAreNotLinked(t *testing.T) {
	t.Parallel()
	allowed := []string{"kaas/bench/generator", "kaas/bench/pacing", "kaas/bench/rig"}
	for _, path := range linked(t) {
		if strings.HasPrefix(path, "kaas/bench") && !slices.Contains(allowed, path) || strings.HasSuffix(path, "/kubeenv") {
			t.Errorf("the binary links %s", path)
		}
	}
}

// One import of client-go's clientset or scheme brings in every API group, and doubles the build time.
func TestOnlyLeasesAreLinked(t *testing.T) {
	t.Parallel()
	groups := slices.DeleteFunc(linked(t), func(path string) bool { return !strings.HasPrefix(path, "k8s.io/api/") })
	if want := []string{"k8s.io/api/coordination/v1"}; !slices.Equal(groups, want) {
		t.Errorf("the binary links the API groups %v, want %v", groups, want)
	}
}
