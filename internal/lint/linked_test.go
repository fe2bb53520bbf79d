package lint

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// One import of client-go's clientset or scheme brings in every API group, and doubles the build time.
func TestOnlyLeasesAreLinked(t *testing.T) {
	t.Parallel()
	out, err := exec.Command("go", "list", "-deps", "kaas/cmd/kaas").Output()
	if err != nil {
		t.Fatal(err)
	}
	groups := slices.DeleteFunc(strings.Fields(string(out)), func(path string) bool { return !strings.HasPrefix(path, "k8s.io/api/") })
	if want := []string{"k8s.io/api/coordination/v1"}; !slices.Equal(groups, want) {
		t.Errorf("the binary links the API groups %v, want %v", groups, want)
	}
}
