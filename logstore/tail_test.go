package logstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

// oldPaddingBytes is the most zeros that earlier releases left after the end of a log.
const oldPaddingBytes = 96 << 10

// onDisk starts a store on ext4 or XFS with room, whose clock stands.
func onDisk(t *testing.T, change ...func(*Options)) *harness {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "probe"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var st unix.Statfs_t
	if err := unix.Fstatfs(int(f.Fd()), &st); err != nil {
		t.Fatal(err)
	}
	if st.Type != unix.EXT4_SUPER_MAGIC && st.Type != unix.XFS_SUPER_MAGIC {
		t.Skipf("not on this file system: type %x is neither ext4 nor XFS", st.Type)
	}
	return start(t, append([]func(*Options){func(o *Options) {
		o.FS, o.Clock = roomy{vfs.OS}, func() time.Time { return time.UnixMilli(1_000_000) }
	}}, change...)...)
}

// relaxed lets commits not sync.
func relaxed(c *Config) { c.FlushMessages = 1 << 62 }

func activeLog(p *Partition) string { return p.Segments().Active().Path(".log") }

func fileSize(t testing.TB, name string) int64 {
	t.Helper()
	info, err := os.Stat(name)
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}

// fill appends numbered records and returns all that the log has then.
func fill(t testing.TB, p *Partition, from, n int) (values []string) {
	t.Helper()
	for i := range n {
		put(t, p, records(fmt.Sprint("value-", from+i)))
	}
	for i := range from + n {
		values = append(values, fmt.Sprint("value-", i))
	}
	return values
}

// quiet fails when something was repaired, or went wrong.
func quiet(t *testing.T, h *harness) {
	t.Helper()
	for _, word := range []string{"cut", "WARN", "ERROR"} {
		if strings.Contains(h.logs.String(), word) {
			t.Errorf("the log says %q:\n%s", word, h.logs)
		}
	}
}

func allValues(t testing.TB, p *Partition) []string {
	t.Helper()
	return values(t, p, p.LogStartOffset(), ReadUncommitted)
}

// TestPaddingOfAnEarlierRelease: it was killed and left zeros behind the ends of its logs, also of a segment that was sealed just now.
// The next start cuts them without a word: no batch is missing.
func TestPaddingOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	h := start(t)
	p := h.partition("fast", relaxed, func(c *Config) { c.SegmentBytes = 100_000 })
	fill(t, p, 0, 100)
	first := activeLog(p)
	for activeLog(p) == first {
		put(t, p, records(strings.Repeat("y", 1000)))
	}
	values := fill(t, p, 0, 50)
	second, firstSize, secondSize, end := activeLog(p), p.Segments().All[0].SizeBytes.Load(), p.Segments().Active().SizeBytes.Load(), p.LogEndOffset()
	h.kill()
	for name, size := range map[string]int64{first: firstSize, second: secondSize} {
		if err := os.Truncate(name, size+oldPaddingBytes); err != nil {
			t.Fatal(err)
		}
	}
	h.open()
	p = h.partition("fast", relaxed)
	if p.LogEndOffset() != end {
		t.Errorf("the log ends at %d, want %d", p.LogEndOffset(), end)
	}
	if a, b := fileSize(t, first), fileSize(t, second); a != firstSize || b != secondSize {
		t.Errorf("the files have %d and %d bytes, the logs %d and %d", a, b, firstSize, secondSize)
	}
	all := allValues(t, p)
	if got := all[len(all)-len(values):]; fmt.Sprint(got) != fmt.Sprint(values) {
		t.Errorf("the last records are %v", got)
	}
	quiet(t, h)
}

// TestPartOfAFailedWriteIsRemoved: at once or, if that fails too, before the next segment exists.
func TestPartOfAFailedWriteIsRemoved(t *testing.T) {
	t.Parallel()
	var full, stuck atomic.Bool
	h := start(t, func(o *Options) {
		o.FS = &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
			switch {
			case !strings.HasSuffix(op.Name, ".log"):
			case op.Kind == vfs.OpWrite && full.Load():
				return &vfs.ShortWrite{Len: 500, Err: unix.ENOSPC}
			case op.Kind == vfs.OpTruncate && stuck.Load():
				return unix.EIO
			}
			return nil
		}}
	})
	p := h.partition("t", relaxed, func(c *Config) { c.SegmentBytes = 4000 })
	kept := fill(t, p, 0, 20)
	file, size := activeLog(p), p.SizeBytes()
	full.Store(true)
	for _, left := range []int64{0, 500} {
		stuck.Store(left > 0)
		_, err := p.AppendRecords(records(strings.Repeat("x", 1000)), AppendOptions{})
		if !errors.Is(err, ErrStorage) || p.SizeBytes() != size || fileSize(t, file) != size+left {
			t.Fatalf("%v: the log went from %d to %d bytes, its file has %d", err, size, p.SizeBytes(), fileSize(t, file))
		}
	}
	full.Store(false)
	stuck.Store(false)
	rolls := strings.Repeat("y", 3000)
	put(t, p, records(rolls))
	if got := fileSize(t, file); got != size {
		t.Errorf("sealed with %d bytes, the file has %d", size, got)
	}
	expect(t, p, append(kept, rolls)...)
}

// TestExternalTruncation: the partition goes offline and recovers with what the file has. It serves
// no zeros and gives out no offset twice.
func TestExternalTruncation(t *testing.T) {
	t.Parallel()
	for name, notice := range map[string]func(t *testing.T, p *Partition){
		"sync": func(_ *testing.T, p *Partition) { p.Files().Sync() },
		"sync after an append has restored the length": func(t *testing.T, p *Partition) {
			put(t, p, records("late"))
			p.Files().Sync()
		},
		"roll": func(t *testing.T, p *Partition) {
			c := *p.Config()
			c.SegmentBytes = 100
			p.SetConfig(c)
			if _, err := p.AppendRecords(records("next"), AppendOptions{}); !errors.Is(err, ErrStorage) {
				t.Errorf("the append that rolls: %v", err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var skipped atomic.Int64
			began := time.Now()
			h := start(t, func(o *Options) {
				o.ReopenIntervalMs = 1
				o.Uptime = func() time.Duration { return time.Since(began) + time.Duration(skipped.Load()) }
			})
			p := h.partition("t", relaxed)
			kept := fill(t, p, 0, 20)
			file, size := activeLog(p), p.SizeBytes()
			put(t, p, records("synced and lost"))
			p.Files().Sync()
			put(t, p, records("lost"))
			testutil.Must(t, os.Truncate(file, size))
			skipped.Add(int64(time.Second))
			notice(t, p)
			testutil.Await(t, "the partition has recovered", func() bool {
				return strings.Contains(h.logs.String(), "partition is back") && p.Err() == nil
			})
			for _, want := range []string{"the file was truncated externally", file, "records are missing from the log"} {
				if !strings.Contains(h.logs.String(), want) {
					t.Errorf("the log does not say %q:\n%s", want, h.logs)
				}
			}
			if r := put(t, p, records("after")); r.BaseOffset < 22 {
				t.Errorf("offset %d was acknowledged before", r.BaseOffset)
			}
			got := slices.DeleteFunc(allValues(t, p), func(v string) bool { return v == "late" })
			if !slices.Equal(got, append(kept, "after")) {
				t.Errorf("the log has %q", got)
			}
		})
	}
}
