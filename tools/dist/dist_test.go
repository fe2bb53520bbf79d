package main

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/validate"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fakeBinary writes an ELF file that has one program header and nothing else.
func fakeBinary(t *testing.T, machine elf.Machine, program elf.ProgType) string {
	t.Helper()
	header := elf.Header64{Ident: [16]byte{0x7f, 'E', 'L', 'F', 2, 1, 1}, Machine: uint16(machine), Version: 1, Phoff: 64, Phentsize: 56, Phnum: 1}
	var out bytes.Buffer
	must(t, binary.Write(&out, binary.LittleEndian, header))
	must(t, binary.Write(&out, binary.LittleEndian, elf.Prog64{Type: uint32(program)}))
	path := filepath.Join(t.TempDir(), "kaas")
	must(t, os.WriteFile(path, out.Bytes(), 0o755))
	return path
}

func TestDebianVersion(t *testing.T) {
	for version, want := range map[string]string{
		"31c1252":                 "0.0.0~git19700102000000.31c1252",
		"1234567-dirty":           "0.0.0~git19700102000000.1234567.dirty",
		"v1.2.3":                  "1.2.3",
		"v1.2.3-dirty":            "1.2.3+dirty",
		"v1.2.3-4-g31c1252":       "1.2.3+4.g31c1252",
		"v1.2.3-rc.1":             "1.2.3~rc.1",
		"v1.2.3-rc.1-4-gab-dirty": "1.2.3~rc.1+4.gab+dirty",
	} {
		if got := debianVersion(version, time.Unix(86400, 0).UTC()); got != want {
			t.Errorf("%s: got %s, want %s", version, got, want)
		}
	}
}

func TestImageLoadsUnderItsName(t *testing.T) {
	out := filepath.Join(t.TempDir(), "image.tar")
	must(t, run([]string{"image", "-name", "example.test/kaas:dev", "-out", out, fakeBinary(t, elf.EM_AARCH64, elf.PT_LOAD)}))
	tag, err := name.NewTag("example.test/kaas:dev")
	must(t, err)
	image, err := tarball.ImageFromPath(out, &tag)
	must(t, err)
	must(t, validate.Image(image))
	config, err := image.ConfigFile()
	must(t, err)
	if config.Architecture != "arm64" {
		t.Errorf("the architecture is %s", config.Architecture)
	}
}

func TestBadInputWritesNothing(t *testing.T) {
	good := fakeBinary(t, elf.EM_X86_64, elf.PT_LOAD)
	mixed := fakeBinary(t, elf.EM_X86_64, elf.PT_LOAD)
	must(t, os.Rename(fakeBinary(t, elf.EM_AARCH64, elf.PT_LOAD), mixed+"-bench"))
	for want, args := range map[string][]string{
		"CGO_ENABLED=0":       {fakeBinary(t, elf.EM_X86_64, elf.PT_INTERP)},
		"amd64 and arm64":     {fakeBinary(t, elf.EM_RISCV, elf.PT_LOAD)},
		"not a Linux binary":  {"main.go"},
		"NAME:TAG":            {"-name", "kaas", good},
		"lowercase":           {"-name", "Kaas:1", good},
		"file name":           {"-version", "../1", good},
		"kaas-bench: no such": {"-bench", good},
		"is for arm64, but":   {"-bench", mixed},
		"usage":               {good, good},
	} {
		out := filepath.Join(t.TempDir(), "image.tar")
		if err := run(append([]string{"image", "-out", out}, args...)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want an error with %q", args, err, want)
		}
		if _, err := os.Stat(out); err == nil {
			t.Errorf("%v wrote an image", args)
		}
	}
}

func TestRebuildIsReproducibleAndRemovesOnlyItsOwnFiles(t *testing.T) {
	t.Chdir("../..")
	dir, program := t.TempDir(), fakeBinary(t, elf.EM_X86_64, elf.PT_LOAD)
	must(t, os.Link(program, program+"-bench"))
	foreign := filepath.Join(dir, "kaas_kept_linux_amd64.deb")
	must(t, os.WriteFile(foreign, nil, 0o644))
	pack := func(version string) string {
		must(t, run([]string{"all", "-version", version, "-time", "86400", "-out", dir, program}))
		sums, err := os.ReadFile(filepath.Join(dir, "SHA256SUMS"))
		must(t, err)
		return string(sums)
	}
	first := pack("v1.0.0")
	pack("v2.0.0")
	must(t, os.Chtimes(program, time.Unix(1, 0), time.Unix(1, 0)))
	if again := pack("v1.0.0"); again != first {
		t.Errorf("two builds differ:\n%s\n%s", first, again)
	}
	left, err := os.ReadDir(dir)
	must(t, err)
	if _, err := os.Stat(foreign); err != nil || len(left) != len(formats["linux"])+2 {
		t.Errorf("want the last packages, SHA256SUMS and the foreign file; got %v", left)
	}
}
