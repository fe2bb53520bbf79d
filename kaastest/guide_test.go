//go:build linux

package kaastest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

// The module gets the requirements of kaas in place of go mod tidy, which would need the network.
func TestExampleOfTheGuideInAnotherModule(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	root, err := filepath.Abs("..")
	testutil.Must(t, err)
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(root, name))
		testutil.Must(t, err)
		return string(text)
	}
	const guide = "../docs/in-tests.md"
	replace := strings.Replace(testutil.CodeBlock(t, guide, "go.mod"), "../kaas", `"`+root+`"`, 1)
	shop := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":       strings.Replace(read("go.mod"), "module kaas", "module shop", 1) + replace,
		"go.sum":       read("go.sum"),
		"shop_test.go": testutil.CodeBlock(t, guide, "go"),
	} {
		testutil.Must(t, os.WriteFile(filepath.Join(shop, name), []byte(text), 0o600))
	}
	runGo := func(workspace string, args ...string) string {
		cmd := exec.CommandContext(t.Context(), "go", append([]string{"-C", shop}, args...)...)
		cmd.Env = append(os.Environ(), "GOPROXY=off", "GOWORK="+workspace)
		output, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("go %v: %v\n%s", args, err, output)
		}
		return string(output)
	}
	// The guide's go.mod alone must provide every import. The example then runs in a workspace,
	// because under -trimpath a replaced module shares no compiled package with its checkout.
	runGo("off", "list", "-deps", "-test", ".")
	workspace := filepath.Join(shop, "go.work")
	runGo(workspace, "work", "init", ".", root)
	output := runGo(workspace, "test", "-vet=off", "-v", ".")
	if !strings.Contains(output, "--- PASS: Test_shop") {
		t.Errorf("the example did not run:\n%s", output)
	}
}
