//go:build packages

package packages

import (
	"debug/elf"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func TestInstallFromGit(t *testing.T) {
	t.Parallel()
	source, err := filepath.Abs(repository)
	must(t, err)
	clone, stage, goBin := t.TempDir(), filepath.Join(t.TempDir(), "with space"), t.TempDir()
	run(t, "", "git", "clone", "--quiet", "file://"+source, clone)

	run(t, clone, "make", "install", "DESTDIR="+stage, "PREFIX=/opt/kaas")
	installed := filepath.Join(stage, "opt/kaas/bin/kaas")
	expectVersion(t, run(t, "", installed, "version"), run(t, clone, "git", "describe", "--tags", "--always"))
	roundTripOnHost(t, installed)
	expectBench(t, installed)
	run(t, clone, "make", "uninstall", "DESTDIR="+stage, "PREFIX=/opt/kaas")
	if left := run(t, stage, "find", ".", "-type", "f"); left != "" {
		t.Errorf("make uninstall left %s", left)
	}

	// -buildvcs=auto is the default, which a machine's GOFLAGS may have changed. The other
	// settings let the build reuse what make compiled.
	run(t, clone, "git", "-c", "user.name=test", "-c", "user.email=test@example.test", "-c", "commit.gpgsign=false",
		"commit", "--quiet", "--allow-empty", "--message=a commit without a tag")
	goInstall := func() string {
		run(t, clone, "env", "GOBIN="+goBin, "CGO_ENABLED=0", "go", "install",
			"-buildvcs=auto", "-trimpath", "-pgo=profiles/default.pgo", "./cmd/kaas")
		return run(t, "", filepath.Join(goBin, "kaas"), "version")
	}
	expectVersion(t, goInstall(), run(t, clone, "git", "rev-parse", "HEAD")[:12])
	run(t, clone, "git", "-c", "tag.gpgsign=false", "tag", "v1.999.0")
	expectVersion(t, goInstall(), "v1.999.0")
	roundTripOnHost(t, filepath.Join(goBin, "kaas"))
}

// unpackArchive returns the one directory of the .tar.gz.
func unpackArchive(t *testing.T, arch string) string {
	t.Helper()
	archive, dir := packageFile(t, arch, ".tar.gz"), t.TempDir()
	run(t, dir, "tar", "-xzf", archive)
	return filepath.Join(dir, strings.TrimSuffix(filepath.Base(archive), ".tar.gz"))
}

func TestInstallFromArchive(t *testing.T) {
	t.Parallel()
	dir := unpackArchive(t, runtime.GOARCH)
	expectVersion(t, run(t, "", filepath.Join(dir, "kaas"), "version"), checkoutVersion(t))
	roundTripOnHost(t, filepath.Join(dir, "kaas"), filepath.Join(dir, "server.properties"))
	expectBench(t, filepath.Join(dir, "kaas"))
}

// expectBench checks that an installed kaas finds the kaas-bench beside it, and is the broker that it measures.
func expectBench(t *testing.T, program string) {
	t.Helper()
	program, err := filepath.EvalSymlinks(program)
	must(t, err)
	for _, command := range [][]string{{program, "bench"}, {program + "-bench"}} {
		help := run(t, "", command[0], append(command[1:], "check", "--help")...)
		if want := `(default "` + program + `")`; !strings.Contains(help, want) {
			t.Errorf("the help of %v check lacks %s:\n%s", command, want, help)
		}
	}
}

func TestChecksumsAndArchitectures(t *testing.T) {
	t.Parallel()
	files := []string{packageFile(t, runtime.GOARCH, ".test.oci.tar")}
	for _, arch := range architectures {
		machine := map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64}[arch]
		deb, debRoot := packageFile(t, arch, ".deb"), t.TempDir()
		files = append(files, deb, packageFile(t, arch, ".tar.gz"), packageFile(t, arch, ".oci.tar"))
		run(t, "", "dpkg-deb", "--extract", deb, debRoot)
		imageRoot, image := unpackImage(t, arch)
		if got := run(t, "", "dpkg-deb", "--field", deb, "Architecture"); got != arch || image.Architecture != arch {
			t.Errorf("%s: the .deb says %s and the image says %s", arch, got, image.Architecture)
		}
		var programs []string
		for _, dir := range []string{unpackArchive(t, arch), debRoot + "/usr/bin", imageRoot + "/usr/bin"} {
			programs = append(programs, dir+"/kaas", dir+"/kaas-bench")
		}
		for _, path := range programs {
			binary, err := elf.Open(path)
			must(t, err)
			if binary.Machine != machine || binary.Section(".interp") != nil {
				t.Errorf("%s is for %v, want a static binary for %v", path, binary.Machine, machine)
			}
			must(t, binary.Close())
		}
	}
	for _, client := range clients {
		files = append(files, checkClientArchive(t, client))
	}
	checked := run(t, distDir, "env", "LC_ALL=C", "sha256sum", "--check", "--strict", "SHA256SUMS")
	for _, file := range files {
		if !strings.Contains(checked, filepath.Base(file)+": OK") {
			t.Errorf("SHA256SUMS lacks %s", filepath.Base(file))
		}
	}
	entries, err := os.ReadDir(distDir)
	must(t, err)
	if len(entries) != len(files)+1 {
		t.Errorf("want only the packages and SHA256SUMS, got %v", entries)
	}
}
