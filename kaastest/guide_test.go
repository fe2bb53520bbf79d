//go:build linux

package kaastest_test

import (
	"encoding/json"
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
	run := func(dir, program string, args ...string) string {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Dir = dir
		// make race turns cgo on, with which the whole tree would be compiled again.
		cmd.Env = append(os.Environ(), "GOPROXY=off", "GOWORK=off", "CGO_ENABLED=0")
		output, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s %v: %v\n%s", program, args, err, output)
		}
		return string(output)
	}
	// The guide's go.mod alone must provide every import, and none may be internal.
	run(shop, "go", "list", "-deps", "-test", ".")

	// The example is compiled as a package of the checkout, because under -trimpath a replaced module
	// shares no compiled package with it. A workspace would need modules that no unit test downloads.
	overlay, binary := filepath.Join(shop, "overlay.json"), filepath.Join(shop, "shop.test")
	files, err := json.Marshal(map[string]map[string]string{
		"Replace": {filepath.Join(root, "shop", "shop_test.go"): filepath.Join(shop, "shop_test.go")},
	})
	testutil.Must(t, err)
	testutil.Must(t, os.WriteFile(overlay, files, 0o600))
	run(root, "go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", shop+"/",
		"./internal/testkit/profiled", "./shop")
	output := run(shop, binary, "-test.v")
	if !strings.Contains(output, "--- PASS: Test_shop") {
		t.Errorf("the example did not run:\n%s", output)
	}
}
