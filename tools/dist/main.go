// Command dist packs built kaas binaries. Run it from the root of the repository, by `make dist`
// or `make image`.
//
//	dist all   -version V -time SECONDS -out DIR [-client BINARY]... [-test DIR] BINARY...
//	dist image -version V -time SECONDS -out FILE [-name NAME:TAG] [-bench] [-test DIR] BINARY
//
// The file BINARY-bench is packed as kaas-bench: always by all, and by image with -bench.
// With -test, image packs the test image and all adds it. DIR is what deploy/test-image/assemble
// has written.
// A -client is a binary for macOS or Windows. The architecture is read from each binary.
// Equal inputs give equal bytes.
package main

import (
	"bytes"
	"crypto/sha256"
	"debug/elf"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"
)

// Files that go into the packages, relative to the root of the repository.
const (
	unitPath   = "deploy/systemd/kaas.service"
	configPath = "deploy/systemd/server.properties"
	readmePath = "README.md"
)

// build is one binary with what the packages say about it.
type build struct {
	path    string
	binary  []byte
	bench   []byte // kaas-bench; an image may have none
	system  string // linux, darwin or windows
	arch    string // Go, Debian and OCI agree on amd64 and arm64
	version string
	time    time.Time
	// testFiles make the image the test image.
	testFiles []entry
}

func (b build) benchPath() string { return b.path + "-bench" }

func (b build) baseName() string { return "kaas_" + b.version + "_" + b.system + "_" + b.arch }

// kind selects the build's formats.
func (b build) kind() string {
	if b.testFiles != nil {
		return "test"
	}
	return b.system
}

// formats are the packages of each kind of build.
var formats = map[string][]struct {
	suffix string
	pack   func(build) ([]byte, error)
}{
	"linux":   {{".tar.gz", packArchive}, {".deb", packDeb}, {".oci.tar", func(b build) ([]byte, error) { return packImage(b, "") }}},
	"test":    {{".test.oci.tar", func(b build) ([]byte, error) { return packImage(b, testImageName) }}},
	"darwin":  {{".tar.gz", packClientArchive}},
	"windows": {{".zip", packClientZip}},
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
}

var validVersion = regexp.MustCompile(`^[0-9A-Za-z][0-9A-Za-z.+_-]*$`)

func run(args []string) error {
	usage := errors.New("usage: dist all -out DIR [flags] BINARY..., or dist image -out FILE [flags] BINARY; -h lists the flags")
	if len(args) == 0 || args[0] != "all" && args[0] != "image" {
		return usage
	}
	flags := flag.NewFlagSet("dist "+args[0], flag.ExitOnError)
	version := flags.String("version", "unknown", "version of the binaries, as git describe prints it")
	seconds := flags.Int64("time", time.Now().Unix(), "time of all files, in seconds since 1970")
	out := flags.String("out", "", "directory (all) or file (image) to write")
	name := flags.String("name", "", "NAME:TAG for the command image (default kaas:VERSION)")
	bench := flags.Bool("bench", false, "the command image also packs BINARY-bench, as kaas-bench")
	testDir := flags.String("test", "", "pack the test image, with the files of this `directory`")
	var clients []build
	flags.Func("client", "the command all also packs this `binary` for macOS or Windows; may be repeated", func(path string) error {
		b, err := readClient(path)
		clients = append(clients, b)
		return err
	})
	if err := flags.Parse(args[1:]); err != nil {
		return err
	}
	if *out == "" || flags.NArg() == 0 || args[0] == "image" && flags.NArg() != 1 || args[0] == "all" && *name != "" {
		return usage
	}
	if !validVersion.MatchString(*version) {
		return fmt.Errorf("version %q cannot be part of a file name; use letters, digits and .+_- (make VERSION=...)", *version)
	}
	var builds []build
	for _, path := range flags.Args() {
		b := build{path: path, system: "linux", version: *version, time: time.Unix(*seconds, 0).UTC()}
		var err error
		if b.binary, b.arch, err = readBinary(path); err != nil {
			return err
		}
		if *bench || args[0] == "all" {
			var arch string
			if b.bench, arch, err = readBinary(b.benchPath()); err != nil {
				return err
			}
			if arch != b.arch {
				return fmt.Errorf("%s is for %s, but %s is for %s", b.benchPath(), arch, path, b.arch)
			}
		}
		builds = append(builds, b)
	}
	if args[0] == "all" {
		if *testDir != "" {
			b, err := testBuild(builds, *testDir)
			if err != nil {
				return err
			}
			builds = append(builds, b)
		}
		for _, b := range clients {
			b.version, b.time = builds[0].version, builds[0].time
			builds = append(builds, b)
		}
		return packAll(builds, *out)
	}
	if *testDir != "" {
		if err := builds[0].readTestFiles(*testDir); err != nil {
			return err
		}
	}
	image, err := packImage(builds[0], *name)
	if err != nil {
		return err
	}
	return writeFile(*out, image)
}

func readBinary(path string) (binary []byte, arch string, err error) {
	if binary, err = os.ReadFile(path); err != nil {
		return nil, "", err
	}
	if arch, err = architecture(binary); err != nil {
		return nil, "", fmt.Errorf("%s: %w", path, err)
	}
	return binary, arch, nil
}

// architecture also refuses a dynamically linked binary: the image has no C library.
func architecture(binary []byte) (string, error) {
	f, err := elf.NewFile(bytes.NewReader(binary))
	if err != nil {
		return "", fmt.Errorf("not a Linux binary: %w", err)
	}
	for _, program := range f.Progs {
		if program.Type == elf.PT_INTERP {
			return "", errors.New("the binary is dynamically linked; build it with CGO_ENABLED=0")
		}
	}
	switch f.Machine {
	case elf.EM_X86_64:
		return "amd64", nil
	case elf.EM_AARCH64:
		return "arm64", nil
	}
	return "", fmt.Errorf("the binary is for %v; only amd64 and arm64 are supported", f.Machine)
}

// packAll writes every format of every build and SHA256SUMS. It then removes the packages that
// the previous SHA256SUMS listed, so that a pattern such as dist/*_amd64.deb matches one file.
func packAll(builds []build, dir string) error {
	sumsPath := filepath.Join(dir, "SHA256SUMS")
	previous, err := os.ReadFile(sumsPath)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	var sums []byte
	written := map[string]bool{}
	for _, b := range builds {
		for _, format := range formats[b.kind()] {
			name := b.baseName() + format.suffix
			if written[name] {
				return fmt.Errorf("%s is the second binary for %s", b.path, b.arch)
			}
			data, err := format.pack(b)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			if err := writeFile(filepath.Join(dir, name), data); err != nil {
				return err
			}
			written[name] = true
			sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(data), name)
		}
	}
	for _, match := range listedPackage.FindAllSubmatch(previous, -1) {
		if name := string(match[1]); !written[name] {
			if err := os.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
		}
	}
	return writeFile(sumsPath, sums)
}

var listedPackage = regexp.MustCompile(`(?m)^[0-9a-f]{64}  (kaas_[^/\s]+_(?:linux|darwin|windows)_[^/\s]+)$`)

func writeFile(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(path, data, 0o644); err != nil {
		return err
	}
	_, err := fmt.Println(path)
	return err
}
