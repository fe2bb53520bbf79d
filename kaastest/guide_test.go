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
	// With the checkout at its real path, the build cache has all of its packages.
	replace := strings.Replace(testutil.CodeBlock(t, guide, "go.mod"), "../kaas", `"`+root+`"`, 1)
	shop := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":       strings.Replace(read("go.mod"), "module kaas", "module shop", 1) + replace,
		"go.sum":       read("go.sum"),
		"shop_test.go": testutil.CodeBlock(t, guide, "go"),
	} {
		testutil.Must(t, os.WriteFile(filepath.Join(shop, name), []byte(text), 0o600))
	}
	cmd := exec.CommandContext(t.Context(), "go", "-C", shop, "test", "-vet=off", "-v", ".")
	cmd.Env = append(os.Environ(), "GOPROXY=off", "GOWORK=off")
	if output, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(output), "--- PASS: Test_shop") {
		t.Errorf("%v\n%s", err, output)
	}
}
