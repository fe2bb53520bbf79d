package testutil

import (
	"errors"
	"hash/fnv"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
)

// startDir is read before a test can change the working directory.
var startDir, errStartDir = os.Getwd()

// packageHash covers only the package under test. Go's test cache watches the files that a test
// reads, so with a hash of the whole module any edit would discard every cached result. Hiding
// those reads would be worse: a cached pass would stand for other cases than CI runs.
var packageHash = sync.OnceValues(func() (uint64, error) {
	dir, err := packageDir()
	if err != nil {
		return 0, err
	}
	return hashSources(dir)
})

// testedPackage returns the import path of the package that this test binary was built from.
func testedPackage() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "."
	}
	return strings.TrimSuffix(info.Path, ".test")
}

// packageDir returns where the package under test was compiled, which holds wherever the binary is
// started. A binary built with -trimpath does not know that, but go test starts it there.
func packageDir() (string, error) {
	_, thisFile, _, _ := runtime.Caller(0)
	dir, inModule := strings.CutPrefix(testedPackage(), "kaas/")
	if !inModule || !filepath.IsAbs(thisFile) {
		return startDir, errStartDir
	}
	return filepath.Join(filepath.Dir(thisFile), "../../..", dir), nil
}

// hashSources hashes the Go files directly in dir, whatever their build tags. A missing directory
// counts as empty, so a test binary that was copied to another machine runs with a fixed seed.
func hashSources(dir string) (uint64, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	hash := fnv.New32a()
	for _, entry := range entries {
		name := entry.Name()
		ignoredByGo := strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_")
		if entry.IsDir() || ignoredByGo || !strings.HasSuffix(name, ".go") {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return 0, err
		}
		_, _ = hash.Write(text) // it never fails
	}
	return uint64(hash.Sum32()), nil
}
