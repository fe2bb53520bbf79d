//go:build packages

package packages

import (
	"archive/zip"
	"debug/macho"
	"debug/pe"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

// clients are cross-compiled, and cannot be run here. Each compiles all its dependencies again.
var clients = testutil.Size(nil, []string{"darwin-arm64", "windows-amd64"})

// checkClientArchive returns the path of the archive, which must hold a program for its system.
func checkClientArchive(t *testing.T, client string) string {
	name, dir := "kaas_"+checkoutVersion(t)+"_"+strings.ReplaceAll(client, "-", "_"), t.TempDir()
	if strings.HasPrefix(client, "darwin") {
		path := filepath.Join(distDir, name+".tar.gz")
		run(t, dir, "tar", "-xzf", path)
		program, err := macho.Open(filepath.Join(dir, name, "kaas"))
		must(t, err)
		if must(t, program.Close()); program.Cpu != macho.CpuArm64 {
			t.Errorf("%s is for %v", name, program.Cpu)
		}
		return path
	}
	path := filepath.Join(distDir, name+".zip")
	archive, err := zip.OpenReader(path)
	must(t, err)
	must(t, os.CopyFS(dir, archive))
	must(t, archive.Close())
	program, err := pe.Open(filepath.Join(dir, name, "kaas.exe"))
	must(t, err)
	if must(t, program.Close()); program.Machine != pe.IMAGE_FILE_MACHINE_AMD64 {
		t.Errorf("%s is for machine %#x", name, program.Machine)
	}
	return path
}
