package segment

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

var content = bytes.Repeat([]byte{'x'}, int(2*vfs.LargestFolioBytes+1000))

// disk is the real one, on which each cut takes a millisecond of a synctest bubble's time, with one log in a directory.
type disk struct {
	vfs.FS
	q         *Reclaimer
	dir, log  string
	percent   int64         // free
	failure   error         // of each cut
	named     bool          // the directory was synced
	hang      chan struct{} // if there is one, the sync of dir waits for it
	sizes     []int64
	began     time.Time
	cutsTook  time.Duration // from began to the end of the last
	complaint bytes.Buffer
}

type file struct {
	vfs.File
	d *disk
}

func (d *disk) Usage(string) (int64, int64, error) { return 100, d.percent, nil }

func (d *disk) OpenFile(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := d.FS.OpenFile(name, flag)
	return file{f, d}, err
}

func (d *disk) SyncDir(dir string) error {
	if d.hang != nil && dir == d.dir {
		<-d.hang
	}
	d.named = true
	return nil
}

func (f file) Truncate(size int64) error {
	if !f.d.named {
		return errors.New("cut before its name was durable")
	}
	time.Sleep(time.Millisecond)
	f.d.sizes, f.d.cutsTook = append(f.d.sizes, size), time.Since(f.d.began)
	return errors.Join(f.d.failure, f.File.Truncate(size))
}

func (d *disk) rested() time.Duration {
	return d.cutsTook - time.Duration(len(d.sizes))*time.Millisecond
}

// remove returns when the queue has had all the time that it wants.
func (d *disk) remove(t *testing.T, path string) {
	t.Helper()
	d.q.Remove(path)
	time.Sleep(time.Hour)
	synctest.Wait()
	isGone(t, path)
}

func isGone(t *testing.T, path string) {
	t.Helper()
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%s is not gone: %v", path, err)
	}
}

// onDisk runs a subtest beside commits on a volume with room.
func onDisk(t *testing.T, name string, test func(*testing.T, *disk)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		d := &disk{FS: vfs.OS, dir: t.TempDir(), percent: 50}
		d.log = filepath.Join(d.dir, "0.log")
		f, err := vfs.OS.OpenFile(d.log, vfs.Create)
		testutil.Must(t, err)
		testutil.Must(t, f.WriteSync(content, 0)) // at once: in the largest folios
		_, refused := unix.FcntlInt(uintptr(f.FD()), unix.F_SETLEASE, unix.F_WRLCK)
		if testutil.Must(t, f.Close()); refused != nil {
			t.Skipf("no leases in %s: %v", d.dir, refused)
		}
		synctest.Test(t, func(t *testing.T) {
			d.q, d.began = NewReclaimer(d, slog.New(slog.NewTextHandler(&d.complaint, nil))), time.Now()
			d.q.Busy = func() bool { return true }
			test(t, d)
			if (d.complaint.Len() > 0) != (d.failure != nil) {
				t.Errorf("cuts fail with %v, and the log has %q", d.failure, &d.complaint)
			}
		})
	})
}

func TestPace(t *testing.T) {
	t.Parallel()
	onDisk(t, "beside commits", func(t *testing.T, d *disk) {
		var volume unix.Statfs_t
		testutil.Must(t, unix.Statfs(d.dir, &volume))
		d.remove(t, d.dir)
		if want := time.Duration(len(d.sizes)-1) * reclaimRestFactor * time.Millisecond; len(d.sizes) < 3 || d.rested() != want {
			t.Errorf("%d cuts with rests of %v, want %v", len(d.sizes), d.rested(), want)
		}
		if volume.Type != unix.TMPFS_MAGIC && len(d.sizes) == 3 {
			t.Errorf("no small step: %v", d.sizes)
		}
	})
	for name, change := range map[string]func(*disk){
		"without commits": func(d *disk) { d.q.Busy = func() bool { return false } },
		"nearly full":     func(d *disk) { d.percent = 100 / reclaimFreeShare },
		"overdue": func(d *disk) {
			d.began = d.began.Add(reclaimPatience)
			d.q.Busy = func() bool { time.Sleep(time.Until(d.began)); return true }
		},
	} {
		onDisk(t, name, func(t *testing.T, d *disk) {
			change(d)
			d.remove(t, d.log)
			if want := []int64{2 * vfs.LargestFolioBytes, vfs.LargestFolioBytes, 0}; !slices.Equal(d.sizes, want) || d.rested() != 0 {
				t.Errorf("cut to %v with rests of %v, want %v and none", d.sizes, d.rested(), want)
			}
		})
	}
	onDisk(t, "flushed", func(t *testing.T, d *disk) {
		d.q.Remove(d.log)
		d.q.Remove(d.dir) // finds its file gone
		synctest.Wait()
		d.q.Flush(t.Context())
		if isGone(t, d.dir); len(d.sizes) != 1 {
			t.Errorf("cut to %v, want only the cut that had begun", d.sizes)
		}
	})
	onDisk(t, "another volume hangs", func(t *testing.T, d *disk) {
		d.hang = make(chan struct{})
		d.q.Remove(d.log)
		synctest.Wait()
		other := filepath.Join(t.TempDir(), "a-0")
		testutil.Must(t, errors.Join(os.Mkdir(other, 0o755), os.WriteFile(filepath.Join(other, "0.log"), content, 0o644)))
		d.q.Remove(other)
		d.q.FlushDir(filepath.Dir(other))
		isGone(t, other)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		d.q.Flush(ctx)
		close(d.hang)
		d.q.Flush(t.Context())
		isGone(t, d.log)
	})
	onDisk(t, "small", func(t *testing.T, d *disk) {
		testutil.Must(t, os.Truncate(d.log, vfs.LargestFolioBytes))
		d.q.Remove(d.dir)
		isGone(t, d.dir)
	})
	onDisk(t, "cuts fail", func(t *testing.T, d *disk) {
		d.failure = unix.EIO
		d.remove(t, d.log)
	})
}

// TestOthersKeepWhatTheyHave: to whoever else has the file, a removal is an unlink.
func TestOthersKeepWhatTheyHave(t *testing.T) {
	t.Parallel()
	whole := func(t *testing.T, got []byte, err error) {
		t.Helper()
		if err != nil || !bytes.Equal(got, content) {
			t.Errorf("%d of %d bytes are left: %v", len(got), len(content), err)
		}
	}
	for name, link := range map[string]func(d *disk, other string) error{
		"hard link":                  func(d *disk, other string) error { return os.Link(d.log, other) },
		"symbolic link":              func(d *disk, other string) error { return os.Symlink(d.log, other) },
		"symbolic link, a directory": func(d *disk, other string) error { return os.Symlink(d.dir, other) },
	} {
		onDisk(t, name, func(t *testing.T, d *disk) {
			other := filepath.Join(t.TempDir(), "other")
			testutil.Must(t, link(d, other))
			d.remove(t, other)
			got, err := os.ReadFile(d.log)
			whole(t, got, err)
		})
	}
	onDisk(t, "open", func(t *testing.T, d *disk) {
		f, err := os.Open(d.log)
		testutil.Must(t, err)
		defer f.Close()
		d.remove(t, d.dir)
		got, err := io.ReadAll(f)
		whole(t, got, err)
	})
}

// TestSentBytesOutliveTheirSegment: what has left by sendfile and lies in a socket, here in pipes, is the page cache's own pages, and
// nothing pins the segment for it. It is read as it was sent after the file has shrunk and gone.
func TestSentBytesOutliveTheirSegment(t *testing.T) {
	t.Parallel()
	for name, busy := range map[string]bool{"beside commits": true, "without commits": false} {
		onDisk(t, name, func(t *testing.T, d *disk) {
			d.q.Busy = func() bool { return busy }
			f, err := os.Open(d.log)
			testutil.Must(t, err)
			var unread []*os.File
			for i := range int64(8) {
				r, w, err := os.Pipe()
				testutil.Must(t, err)
				defer r.Close()
				at := (i+1)*vfs.LargestFolioBytes/4 - 4096 // the end of a folio of any size
				_, err = unix.Sendfile(int(w.Fd()), int(f.Fd()), &at, 4096)
				testutil.Must(t, errors.Join(err, w.Close()))
				unread = append(unread, r)
			}
			testutil.Must(t, f.Close())
			// Whatever the size of folios on this file system, those that are held are not cut into.
			if d.remove(t, d.log); !slices.Equal(d.sizes, []int64{2 * vfs.LargestFolioBytes, vfs.LargestFolioBytes, 0}) {
				t.Errorf("cut to %v", d.sizes)
			}
			for i, r := range unread {
				if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content[:4096]) {
					t.Errorf("of %d bytes in pipe %d, %d are zeros now: %v", len(got), i, bytes.Count(got, []byte{0}), err)
				}
			}
		})
	}
}
