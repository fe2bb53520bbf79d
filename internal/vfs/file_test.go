package vfs

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

// TestRecoveryOfHugeBatches in e2e/overload has such reads in a real control group.
func TestALargeReadPinsLittleOfThePageCache(t *testing.T) {
	t.Parallel()
	content := make([]byte, 9<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content) // it cannot fail
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := OS.OpenFile(name, ReadOnly)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	got := make([]byte, len(content))
	if n, err := Pread(f.FD(), got, 0); n != 4<<20 {
		t.Errorf("one system call read %d bytes: %v", n, err)
	}
	if n, err := f.ReadAt(got, 0); err != nil || !bytes.Equal(got, content) {
		t.Errorf("ReadAt returned %d other bytes: %v", n, err)
	}
}
