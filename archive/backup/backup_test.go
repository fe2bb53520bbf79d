package backup

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

// fixture is a log directory that the test writes, and its backup directory.
type fixture struct {
	Options
	t    *testing.T
	data string
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, data: testutil.MemoryDir(t)}
	f.Options = Options{Dir: testutil.MemoryDir(t), LogDirs: []string{f.data}, retryTime: time.Nanosecond}
	f.setCluster("one")
	f.write("resources/user.yaml", []byte("kind: KafkaUser"))
	testutil.Must(t, os.Chmod(filepath.Join(f.data, "resources/user.yaml"), 0o600))
	f.write("trash/entry.json", []byte("{}"))
	f.append("orders-0", 0, batches(0, 3))
	f.append("orders-0", 3, batches(3, 5))
	return f
}

func (f *fixture) setCluster(id string) {
	testutil.Must(f.t, checkpoint.WriteMeta(vfs.OS, f.data, checkpoint.MetaProperties{ClusterID: id, NodeID: 7, DirectoryID: checkpoint.NewUUIDString()}))
}

// write replaces a file with a new one.
func (f *fixture) write(name string, content []byte) {
	path := filepath.Join(f.data, name)
	testutil.Must(f.t, os.MkdirAll(filepath.Dir(path), 0o755))
	testutil.Must(f.t, os.WriteFile(path+".new", content, 0o644))
	testutil.Must(f.t, os.Rename(path+".new", path))
}

func (f *fixture) append(partition string, base int64, content []byte) {
	dir := filepath.Join(f.data, partition)
	if os.Mkdir(dir, 0o755) == nil {
		var id [16]byte
		copy(id[:], partition)
		testutil.Must(f.t, checkpoint.WritePartitionMetadata(vfs.OS, dir, id))
	}
	out, err := os.OpenFile(layout.SegmentFile(dir, base, layout.LogSuffix), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	testutil.Must(f.t, err)
	_, err = out.Write(content)
	testutil.Must(f.t, err)
	testutil.Must(f.t, out.Close())
}

func oneBatch(offset int64, key, value []byte) []byte {
	b := batch.Builder{BaseOffset: offset}
	b.Append(1, key, value)
	out, _ := b.Build(nil)
	return out
}

func batches(from, to int64) (out []byte) {
	for offset := from; offset < to; offset++ {
		out = append(out, oneBatch(offset, nil, bytes.Repeat(fmt.Append(nil, offset), 300))...)
	}
	return out
}

func (f *fixture) take(wantCopied int) {
	f.t.Helper()
	s, err := Take(f.t.Context(), f.Options)
	if testutil.Must(f.t, err); s.CopiedBytes != int64(wantCopied) {
		f.t.Fatalf("copied %d bytes, want %d", s.CopiedBytes, wantCopied)
	}
}

// contents returns the segments, resources and trash entries below directories.
func contents(t *testing.T, dirs ...string) map[string]string {
	files := map[string]string{}
	for _, dir := range dirs {
		testutil.Must(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
			if ext := filepath.Ext(path); ext == ".log" || ext == ".yaml" || ext == ".json" {
				content, err := os.ReadFile(path)
				files[strings.TrimPrefix(path, dir)] = string(content)
				return err
			}
			return err
		}))
	}
	return files
}

func (f *fixture) restores(want map[string]string) string {
	f.t.Helper()
	into := testutil.MemoryDir(f.t)
	_, err := Restore(f.t.Context(), Options{Dir: f.Dir, LogDirs: []string{into}})
	if testutil.Must(f.t, err); !maps.Equal(contents(f.t, into), want) {
		f.t.Fatalf("restored %q\nwant %q", contents(f.t, into), want)
	}
	return into
}

func (f *fixture) chunks() []string {
	names, err := filepath.Glob(filepath.Join(f.Dir, chunksName, "*"))
	testutil.Must(f.t, err)
	return names
}

func fails(t *testing.T, want string) func(Summary, error) {
	return func(_ Summary, err error) {
		if t.Helper(); err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("got %v, want an error with %q", err, want)
		}
	}
}

func TestOnlyNewBytesAreCopied(t *testing.T) {
	f := newFixture(t)
	f.take(len(batches(0, 5)))
	f.take(0)
	large := oneBatch(5, nil, make([]byte, 3<<20))
	f.append("orders-0", 3, large)
	f.append("orders-0", 6, batches(6, 7))
	f.take(len(large) + len(batches(6, 7)))

	// Compaction keeps the name, and here also the size and the last batch.
	compacted := append(oneBatch(1, nil, bytes.Repeat([]byte("x"), 300)), batches(2, 3)...)
	compacted = append(batches(0, 1), compacted...)
	f.write("orders-0/00000000000000000000.log", compacted)
	foreign := filepath.Join(f.Dir, chunksName, "notes.chunk")
	testutil.Must(t, os.WriteFile(foreign, nil, 0o644))
	f.take(len(compacted))
	if len(f.chunks()) != 5 || !exists(foreign) {
		t.Errorf("the chunks are %v, want four and the foreign file", f.chunks())
	}
	into := f.restores(contents(t, f.data))
	for _, secret := range []string{filepath.Join(into, "resources/user.yaml"), filepath.Join(f.Dir, manifestName)} {
		if info, err := os.Stat(secret); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", secret, info, err)
		}
	}
	var ids checkpoint.ProducerIDs
	_, err := ids.Open(vfs.OS, into)
	testutil.Must(t, err)
	if id, err := ids.Next(); err != nil || id < 1<<50 {
		t.Errorf("the first producer id is %d, %v", id, err)
	}
}

func TestBytesOutsideTheLogAreLeftOut(t *testing.T) {
	for name, tail := range map[string][]byte{"zeros": make([]byte, 9000), "a torn batch": batches(5, 6)[:100], "a torn header": batches(5, 6)[:20]} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			want := contents(t, f.data)
			f.append("orders-0", 0, batches(3, 9)) // from a deposed leader
			f.append("orders-0", 3, tail)
			f.take(len(batches(0, 5)))
			f.restores(want)
		})
	}
}

func TestUnusableCompactedSegmentIsLeftOut(t *testing.T) {
	for base, swaps := range map[int][][]byte{
		0: {batches(3, 5), batches(0, 5)},
		1: {batches(1, 5), batches(3, 5), nil},
		3: {nil, batches(3, 4), batches(3, 5)[:500], batches(2, 5), batches(4, 5)},
		9: {batches(9, 10)},
	} {
		for _, swap := range swaps {
			f, warnings := newFixture(t), new(strings.Builder)
			f.Progress = warnings
			f.append("orders-0", 5, batches(5, 6))
			f.write(fmt.Sprintf("orders-0/%020d.log.swap", base), swap)
			f.take(len(batches(0, 6)))
			f.restores(contents(t, f.data))
			if !strings.Contains(warnings.String(), ".log.swap") {
				t.Errorf("the swap file at %d is not reported: %s", base, warnings)
			}
		}
	}
}

func TestDamagedSourceKeepsTheBackup(t *testing.T) {
	flipped := func(b []byte) []byte { b[100]++; return b }
	for want, damage := range map[string]func(*fixture){
		"00.log has a damaged batch at byte 0": func(f *fixture) { f.write("orders-0/00000000000000000000.log", flipped(batches(0, 3))) },
		"03.log has a damaged batch at byte 0": func(f *fixture) { f.write("orders-0/00000000000000000003.log", flipped(batches(3, 5))) },
		"the next segment begins at 3":         func(f *fixture) { f.write("orders-0/00000000000000000000.log", batches(0, 2)) },
		"a backup of cluster \"one\"":          func(f *fixture) { f.setCluster("two") },
		"is not a log directory":               func(f *fixture) { f.LogDirs = []string{t.TempDir()} },
		"/disk2 is missing":                    func(f *fixture) { f.write(layout.KnownDirsName, []byte(checkpoint.NewUUIDString()+" /disk2\n")) },
		"use a new directory":                  func(f *fixture) { f.write("orders-0/00000000000000000003.log", batches(3, 4)) },
		"and the log directory": func(f *fixture) {
			link := filepath.Join(t.TempDir(), "link")
			testutil.Must(t, os.Symlink(f.Dir, link))
			f.LogDirs = []string{filepath.Join(link, "data")}
		},
		"must not contain each other": func(f *fixture) { f.LogDirs = []string{filepath.Join(f.Dir, "data")} },
	} {
		f := newFixture(t)
		f.take(len(batches(0, 5)))
		before := contents(t, f.data)
		damage(f)
		fails(t, want)(Take(t.Context(), f.Options))
		f.restores(before)
	}
}

// fullAfter fails writes once n operations have passed. With crash, it fails every operation.
func fullAfter(n int64, crash bool) (vfs.FS, *atomic.Bool) {
	var count atomic.Int64
	var hit atomic.Bool
	return &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
		if count.Add(1) > n && (crash || op.Kind == vfs.OpWrite) {
			hit.Store(true)
			return syscall.ENOSPC
		}
		return nil
	}}, &hit
}

func TestFailedBackupLeavesAWholeOne(t *testing.T) {
	for _, crash := range []bool{false, true} {
		for n := int64(0); ; n++ {
			f := newFixture(t)
			f.take(len(batches(0, 5)))
			want := contents(t, f.data)
			f.write("orders-0/00000000000000000000.log", batches(2, 3))
			f.append("orders-0", 3, batches(5, 6))
			faulty, hit := fullAfter(n, crash)
			_, err := Take(t.Context(), Options{Dir: f.Dir, LogDirs: f.LogDirs, fs: faulty})
			s, verifyErr := Verify(t.Context(), Options{Dir: f.Dir})
			if testutil.Must(t, verifyErr); err == nil || s.Number == 2 {
				want = contents(t, f.data)
			} else if !crash && len(f.chunks()) != 2 {
				t.Fatalf("a full target keeps %v", f.chunks())
			}
			f.restores(want)
			_, err = Take(t.Context(), f.Options)
			if testutil.Must(t, err); len(f.chunks()) != 3 {
				t.Fatalf("the next backup keeps %v", f.chunks())
			}
			if !hit.Load() {
				break
			}
		}
	}
}

func TestRestoreCanBeRepeated(t *testing.T) {
	testutil.SkipIfShort(t)
	f, second := newFixture(t), newFixture(t)
	testutil.Must(t, os.Rename(filepath.Join(second.data, "orders-0"), filepath.Join(second.data, "orders-1")))
	f.LogDirs = []string{f.data, second.data}
	f.take(2 * len(batches(0, 5)))
	for n := int64(0); ; n++ {
		o := Options{Dir: f.Dir, LogDirs: []string{testutil.MemoryDir(t), testutil.MemoryDir(t)}}
		crashing := o
		crashing.fs, _ = fullAfter(n, true)
		_, crash := Restore(t.Context(), crashing)
		if _, found, err := checkpoint.ReadMeta(vfs.OS, o.LogDirs[0]); err == nil && !found && len(contents(t, o.LogDirs...)) > 0 {
			t.Fatalf("after %d operations a broker would start on a part", n)
		} else if err != nil || !found {
			_, err := Restore(t.Context(), o)
			testutil.Must(t, err)
		}
		if !maps.Equal(contents(t, o.LogDirs...), contents(t, f.LogDirs...)) || !exists(o.LogDirs[1], "orders-1") {
			t.Fatalf("after %d operations: restored %q", n, contents(t, o.LogDirs...))
		}
		if fails(t, "is not empty")(Restore(t.Context(), o)); crash == nil {
			break
		}
	}
}

func TestDamagedBackupIsRefused(t *testing.T) {
	f := newFixture(t)
	f.take(len(batches(0, 5)))
	for _, path := range append(f.chunks(), filepath.Join(f.Dir, manifestName), filepath.Join(f.Dir, identityName)) {
		content, err := os.ReadFile(path)
		testutil.Must(t, err)
		damaged := bytes.Clone(content)
		damaged[len(damaged)-5]++
		testutil.Must(t, os.WriteFile(path, damaged, 0o600))
		fails(t, path+": it does not match its checksum")(Verify(t.Context(), f.Options))
		fails(t, path)(Restore(t.Context(), Options{Dir: f.Dir, LogDirs: []string{testutil.MemoryDir(t)}}))
		testutil.Must(t, os.WriteFile(path, content, 0o600))
	}
	for _, path := range f.chunks() {
		testutil.Must(t, os.Remove(path))
	}
	fails(t, "incomplete")(Verify(t.Context(), f.Options))
	f.take(len(batches(0, 5)))
	f.Full = true
	f.take(len(batches(0, 5)))
	fails(t, "neither empty nor a backup")(Take(t.Context(), Options{Dir: newFixture(t).data, LogDirs: f.LogDirs}))
}

func TestFormat1(t *testing.T) {
	f := newFixture(t)
	f.Dir = "testdata/format-1"
	f.write("resources/user.yaml", []byte("keys"))
	into := f.restores(contents(t, f.data))
	if m, _, err := checkpoint.ReadMeta(vfs.OS, into); err != nil || m.ClusterID != "one" || m.NodeID != 7 {
		t.Errorf("restored %+v, %v", m, err)
	}
}
