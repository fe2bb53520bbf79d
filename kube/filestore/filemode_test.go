package filestore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"kaas/internal/vfs"
	"kaas/meta"
)

func modeOf(t *testing.T, path string) fs.FileMode {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info.Mode().Perm()
}

func TestFilesWithCredentialsArePrivate(t *testing.T) {
	t.Parallel()
	const secret = "---\napiVersion: v1\nkind: Secret\nmetadata: {name: s}\nstringData: {password: example-only}\n"
	for name, c := range map[string]struct {
		kind        meta.Kind
		rest, patch string
		want        fs.FileMode
	}{
		"topic":             {meta.KindTopic, "spec: {}", `{"partitions":2}`, 0o664},
		"topic and Secret":  {meta.KindTopic, "spec: {}\n" + secret, `{"partitions":2}`, 0o600},
		"user without keys": {meta.KindUser, "spec: {}", `{"quotas":{"requestPercentage":1}}`, 0o664},
		"user with keys":    {meta.KindUser, "spec: {}", `{"authentication":{"scram":{"salt":"AAAA"}}}`, 0o600},
		"config":            {meta.KindBrokerConfig, "spec: {}", `{"config":{"ssl.key.password":"example-only"}}`, 0o600},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			path, journal := filepath.Join(dir, "a.yaml"), filepath.Join(dir, journalDir, journalFile)
			write(t, path, documentOf(c.kind, c.rest))
			if name == "topic" { // as an earlier version left it
				write(t, journal, "\n")
			}
			if err := os.Chmod(path, 0o664); err != nil {
				t.Fatal(err)
			}
			if _, err := openStore(t, dir).Patch(t.Context(), c.kind, "a", []byte(`{"spec":`+c.patch+`}`)); err != nil {
				t.Fatal(err)
			}
			if file, journal := modeOf(t, path), modeOf(t, journal); file != c.want || journal != 0o600 {
				t.Errorf("the file has mode %o, want %o; the journal %o", file, c.want, journal)
			}
		})
	}
}

// Somebody may hold a temporary file open that a crash left behind.
func TestPrivateFileIsNewAndPrivateBeforeItsFirstByte(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "a.yaml")
	write(t, tempName(path), "")
	reader, err := os.Open(tempName(path))
	if err != nil {
		t.Fatal(err)
	}
	file, err := createReplacement(vfs.OS, path, tempName(path), true)
	if err != nil {
		t.Fatal(err)
	}
	if mode := modeOf(t, tempName(path)); mode != 0o600 {
		t.Errorf("mode %o", mode)
	}
	_, err = file.WriteAt([]byte("example-only"), 0)
	if n, _ := reader.Read(make([]byte, 1)); n > 0 {
		t.Error("the earlier reader sees the new content")
	}
	if err := errors.Join(err, file.Close(), reader.Close()); err != nil {
		t.Fatal(err)
	}
}
