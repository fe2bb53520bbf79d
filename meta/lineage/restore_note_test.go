package lineage

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

func TestRestoreNoteFormat1(t *testing.T) {
	want := RestoreNote{RestoredMs: 1799000060000, CutMs: 1799000000000}
	stored, err := os.ReadFile(filepath.Join("testdata", layout.RestoreNoteName))
	testutil.Must(t, err)
	if got := want.Encode(); string(got) != string(stored) {
		t.Errorf("encoded as %q, want %q", got, stored)
	}
	got, err := ReadRestoreNote(vfs.VolumeAt(vfs.OS, "testdata"), filepath.Join("testdata", layout.RestoreNoteName))
	if err != nil || got == nil || *got != want {
		t.Errorf("read %v, %v, want %v", got, err, want)
	}
}

func TestOnlyAMissingFileMeansNoRestore(t *testing.T) {
	root := t.TempDir()
	volume, path := vfs.VolumeAt(vfs.OS, root), filepath.Join(root, layout.RestoreNoteName)
	if note, err := ReadRestoreNote(volume, path); note != nil || err != nil {
		t.Errorf("without the file: %v, %v", note, err)
	}
	whole := string(RestoreNote{RestoredMs: 22, CutMs: 11}.Encode())
	for _, content := range []string{
		"", whole[:len(whole)-1], "2" + whole[1:], strings.Replace(whole, "011 ", "012 ", 1),
	} {
		testutil.Must(t, os.WriteFile(path, []byte(content), 0o600))
		if _, err := ReadRestoreNote(volume, path); err == nil || !strings.Contains(err.Error(), layout.RestoreNoteName) {
			t.Errorf("%q: got %v, want an error that names the file", content, err)
		}
	}
}

func TestTopicNameIsFixed(t *testing.T) {
	const want = "kaas-restored-ab000000000000000000000000000001"
	if got := TopicRestoreNoteName([16]byte{0: 0xab, 15: 1}); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestTopicHasItsNoteAfterTheEarlierOnes(t *testing.T) {
	dir := t.TempDir()
	volume := vfs.VolumeAt(vfs.OS, dir)
	write := func(name string, content []byte) {
		testutil.Must(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	for id, restoredMs := range map[byte]int64{1: 20, 2: 40, 3: 10, 4: 30} {
		write(TopicRestoreNoteName([16]byte{id}), RestoreNote{RestoredMs: restoredMs}.Encode())
	}
	write(TopicRestoreNoteName([16]byte{5})+".tmp", nil)
	for id, want := range map[byte][]RestoreNote{3: {{10, 0}}, 4: {{10, 0}, {20, 0}, {30, 0}}, 5: nil} {
		if got, err := ReadTopicRestoreNotes(volume, dir, [16]byte{id}); err != nil || !slices.Equal(got, want) {
			t.Errorf("topic %d: got %v, %v, want %v", id, got, err, want)
		}
	}
	write(TopicRestoreNoteName([16]byte{3}), nil)
	if _, err := ReadTopicRestoreNotes(volume, dir, [16]byte{4}); err == nil {
		t.Error("an earlier note is damaged, and there is no error")
	}
}
