package lint

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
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

// Scenarios, results, the rig and the control plane belong to kaas-bench.
func TestBenchmarksAreNotLinked(t *testing.T) {
	t.Parallel()
	allowed := []string{"kaas/bench/driver", "kaas/bench/generator"}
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

// Once a program can call a method by a name that is not a constant, the linker keeps every exported
// method, which adds a sixth to the binary. Go's templates do that, and so do cobra's when one is set.
// If a library begins to, the size row of make bench-check shows it; -ldflags=-dumpdep marks it <ReflectMethod>.
func TestUnusedMethodsAreDropped(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	const ownFiles = `{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}{{end}}`
	out, err := exec.Command("go", "list", "-deps", "-f", ownFiles, "kaas/cmd/kaas").Output()
	if err != nil || len(out) == 0 {
		t.Fatalf("go list: %q, %v", out, err)
	}
	byName := regexp.MustCompile(`"(text|html)/template"|\.Set(Usage|Help|Version)Template\(|\.MethodByName\(`)
	for line := range strings.Lines(string(out)) {
		path := strings.TrimSuffix(line, "\n")
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if found := byName.Find(source); found != nil {
			t.Errorf("%s uses %s", path, found)
		}
	}
}
