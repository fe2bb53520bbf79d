//go:build linux

package kaastest_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

// Each module that this package links goes into the go.mod of its users.
func TestLinkedModules(t *testing.T) {
	t.Parallel()
	// docs/in-tests.md counts one more, which gnet needs on Windows.
	const mostModules = 52
	sdks := []string{
		"k8s.io/", "github.com/aws/aws-sdk-go-v2/service/s3", "github.com/Azure", "github.com/grafana/",
	}
	list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}")
	list.Stderr = t.Output()
	output, err := list.Output()
	testutil.Must(t, err)
	modules := strings.Fields(string(output))
	slices.Sort(modules)
	modules = slices.Compact(modules)
	for _, module := range modules {
		if module == "k8s.io/utils" {
			continue // the registry's B-tree, which links no other module
		}
		if slices.ContainsFunc(sdks, func(sdk string) bool { return strings.HasPrefix(module, sdk) }) {
			t.Errorf("kaastest links %s; let cmd/kaas pass it to the server", module)
		}
	}
	if len(modules) > mostModules || !slices.Contains(modules, "github.com/panjf2000/gnet/v2") {
		t.Errorf("want gnet among at most %d modules, got %d: %v", mostModules, len(modules), modules)
	}
}
