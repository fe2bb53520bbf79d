package vfs

import "testing"

func TestCloneCachedKeepsUnsyncedWritesUnsynced(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	m := NewRecording()
	check(WriteFileAtomic(m, "/a", "/", []byte("synced")))
	f, err := m.OpenFile("/a", 0)
	check(err)
	_, err = f.WriteAt([]byte("cached"), 0)
	check(err)
	check(m.Rename("/a", "/b"))
	killed, err := m.CloneCached()
	check(err)
	check(f.WriteSync([]byte("later!"), 0))
	check(f.Close())
	check(m.SyncDir("/"))
	cut, err := killed.Clone(nil)
	check(err)
	for _, c := range []struct {
		fs         *Mem
		name, want string
	}{{m, "/b", "later!"}, {killed, "/b", "cached"}, {cut, "/a", "synced"}} {
		got, err := ReadFile(c.fs, c.name, 100)
		if err != nil || string(got) != c.want {
			t.Errorf("%s holds %q, want %q: %v", c.name, got, c.want, err)
		}
		check(c.fs.Close())
	}
}
