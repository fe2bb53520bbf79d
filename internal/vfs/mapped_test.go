package vfs

import (
	"errors"
	"path/filepath"
	"runtime/debug"
	"testing"
)

func TestReadMapped(t *testing.T) {
	t.Parallel()
	f, err := OS.OpenFile(filepath.Join(t.TempDir(), "file"), Create)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte{7}, 0); err != nil {
		t.Fatal(err)
	}
	mem, err := f.Map(1)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Unmap(mem)
	var got byte
	if err := ReadMapped(func() { got = mem[0] }); err != nil || got != 7 {
		t.Fatalf("read %d, %v", got, err)
	}
	if err := f.Truncate(0); err != nil {
		t.Fatal(err)
	}
	if err := ReadMapped(func() { got = mem[0] }); !errors.Is(err, ErrMappedRead) {
		t.Errorf("a read behind the end of the file: %v", err)
	}
	if debug.SetPanicOnFault(false) {
		t.Error("the goroutine still panics on faults")
	}
	defer func() {
		if recover() == nil {
			t.Error("an index out of range was swallowed")
		}
	}()
	t.Log(ReadMapped(func() { got = mem[got] }))
}
