package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// recorder notes each step and fails those in failures.
type recorder struct {
	FS       // nil: a replacement needs only the methods below
	steps    []string
	failures map[string]error
}

func (r *recorder) step(name string) error {
	r.steps = append(r.steps, name)
	return r.failures[name]
}

func (r *recorder) write() error                 { return r.step("write") }
func (r *recorder) Rename(from, to string) error { return r.step("rename " + from + " " + to) }
func (r *recorder) Remove(name string) error     { return r.step("remove " + name) }
func (r *recorder) SyncDir(dir string) error     { return r.step("sync " + dir) }

func TestStepsOfAReplacement(t *testing.T) {
	t.Parallel()
	failure := errors.New("injected")
	for _, c := range []struct {
		options     ReplaceOptions
		fails, want string
	}{
		{ReplaceOptions{}, "", "write, rename t f"},
		{ReplaceOptions{"d", RemoveOnFailure}, "", "write, rename t f, sync d"},
		{ReplaceOptions{"d", RemoveOnFailure}, "write", "write, remove t"},
		{ReplaceOptions{"d", RemoveOnFailure}, "rename t f", "write, rename t f, remove t"},
		{ReplaceOptions{"d", RemoveOnFailure}, "sync d", "write, rename t f, sync d"},
		{ReplaceOptions{"d", RemoveIfIncomplete}, "write", "write, remove t"},
		{ReplaceOptions{"d", RemoveIfIncomplete}, "rename t f", "write, rename t f"},
		{ReplaceOptions{"d", KeepTemporary}, "write", "write"},
		{ReplaceOptions{"d", KeepTemporary}, "rename t f", "write, rename t f"},
	} {
		r := &recorder{failures: map[string]error{c.fails: failure}}
		err := Replace(r, "t", "f", c.options, r.write)
		if got := strings.Join(r.steps, ", "); got != c.want {
			t.Errorf("%+v: the steps are %q", c, got)
		}
		if errors.Is(err, failure) != (c.fails != "") {
			t.Errorf("%+v: the error is %v", c, err)
		}
	}
}

func TestFailedCleanupIsReportedUnlessTheFileIsMissing(t *testing.T) {
	t.Parallel()
	for cause, reported := range map[error]bool{fs.ErrPermission: true, fs.ErrNotExist: false} {
		r := &recorder{failures: map[string]error{"write": fs.ErrClosed, "remove t": cause}}
		err := Replace(r, "t", "f", ReplaceOptions{}, r.write)
		if !errors.Is(err, fs.ErrClosed) || errors.Is(err, cause) != reported {
			t.Errorf("the removal fails with %q, and the error is %q", cause, err)
		}
	}
}

func TestWriteReplacesAFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	name := filepath.Join(dir, "file")
	for _, want := range []string{"the old content", "new"} {
		temporary, err := os.CreateTemp(dir, "*.tmp")
		if err != nil {
			t.Fatal(err)
		}
		if err := ReplaceFile(OS, temporary, name, []byte(want), ReplaceOptions{SyncDir: dir}); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(name); err != nil || string(got) != want {
			t.Errorf("the file holds %q (%v), want %q", got, err, want)
		}
		if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
			t.Errorf("the directory holds %v (%v), want only the file", entries, err)
		}
	}
}
