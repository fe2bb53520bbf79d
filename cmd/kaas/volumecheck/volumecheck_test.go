package volumecheck

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"kaas/internal/vfs"
)

func printed(t *testing.T, r *Report) string {
	t.Helper()
	var out strings.Builder
	if err := r.Print(&out); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func mustBeEmpty(t *testing.T, dir string) {
	t.Helper()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func failing(kind vfs.OpKind, name string, err error) vfs.FS {
	return &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
		if op.Kind == kind && strings.HasPrefix(filepath.Base(op.Name), name) {
			return err
		}
		return nil
	}}
}

type withoutLinks struct{ vfs.FS }

func (withoutLinks) Link(string, string) error { return syscall.EPERM }

// copiesLinks has a cache for each name: what is written through one never shows through the other.
type copiesLinks struct{ vfs.FS }

func (f copiesLinks) Link(from, to string) error {
	b, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return (&volume{fs: f.FS}).put(to, b)
}

type neverExclusive struct{ vfs.FS }

func (f neverExclusive) OpenFile(name string, flag vfs.Flag) (vfs.File, error) {
	return f.FS.OpenFile(name, flag&^vfs.Exclusive)
}

type full struct{ vfs.FS }

func (full) Usage(string) (int64, int64, error) { return 1 << 30, 1 << 20, nil }

func TestVerdicts(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		fs           vfs.FS
		failed, says string
	}{
		{vfs.OS, "", "verdict: suitable for brokers on this machine"},
		{full{vfs.OS}, "free space", "1 of 1024 MiB are free"},
		{failing(vfs.OpMkdir, ".kaas-doctor", syscall.EROFS), "writing", "mount the volume read-write"},
		{failing(vfs.OpDatasync, "large", syscall.EDQUOT), "writing", "the volume is full"},
		{failing(vfs.OpDatasync, "synced", syscall.EIO), "fsync", "input/output error"},
		{neverExclusive{vfs.OS}, "exclusive create", "although the name exists"},
		{failing(vfs.OpRename, "partition", syscall.EXDEV), "rename", "cross-device"},
		{withoutLinks{vfs.OS}, "hard links", "a failover links"},
		{copiesLinks{vfs.OS}, "direct reads", "returned old data"},
	} {
		dir := t.TempDir()
		r := run(t.Context(), c.fs, dir, Options{}, time.Minute)
		out, err := printed(t, r), r.Err()
		if (err == nil) != (c.failed == "") || err != nil && !strings.HasSuffix(err.Error(), "checks: "+c.failed) {
			t.Errorf("want %q to fail, got %v", c.failed, err)
		}
		if !strings.Contains(out, c.says) || strings.Contains(out, "verdict: not suitable") != (err != nil) {
			t.Errorf("want %q in:\n%s", c.says, out)
		}
		mustBeEmpty(t, dir)
	}
}

func TestPathThatIsNoDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, path := range []string{filepath.Join(dir, "missing"), os.DevNull} {
		if r := Run(t.Context(), path, Options{}); r.Err() == nil || len(r.Results) != 1 || !strings.Contains(r.Results[0].Detail, path) {
			t.Errorf("%s:\n%s", path, printed(t, r))
		}
	}
	mustBeEmpty(t, dir)
}

func TestInterruptionLeavesNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	r := run(ctx, &vfs.Faulty{FS: vfs.OS, Before: func(vfs.Op) error { interrupt(); return nil }}, dir, Options{}, time.Minute)
	if out := printed(t, r); r.Err() == nil || !strings.Contains(out, "interrupted") {
		t.Error(out)
	}
	mustBeEmpty(t, dir)
}

func TestCheckThatHangsFails(t *testing.T) {
	t.Parallel()
	hangs := func(*volume) (string, error) { <-t.Context().Done(); return "", nil }
	if result, returned := new(volume).try(check{name: "fsync", run: hangs}, time.Millisecond); returned || result.Status != Failed {
		t.Errorf("%+v", result)
	}
}

func TestMountOptions(t *testing.T) {
	t.Parallel()
	for options, want := range map[string]string{
		"rw,relatime shared:1 - nfs4 server:/ rw,vers=4.2,hard":    "",
		"ro,relatime - nfs4 server:/ rw,vers=4.2,hard":             "read-only",
		"rw - ext4 /dev/sda ro,errors=remount-ro":                  "read-only",
		"rw - ext4 /dev/sda rw,errors=remount-ro":                  "",
		"rw - ext4 /dev/sda rw,nobarrier":                          "barriers",
		"rw - nfs server:/ rw,vers=3,soft":                         "mount with hard",
		"rw - nfs4 server:/ rw,vers=4.1,hard,nocto":                "nocto",
		"rw - nfs4 server:/ rw,sync,vers=4.1,hard,noac,acregmin=0": "each append waits",
	} {
		m := findMount("7 1 0:1 / / ro - ext4 /dev/sdb ro\n70 7 0:50 / /mnt/a\\040b "+options+"\n", 70)
		if _, err := m.judge(); m.Point != `/mnt/a\040b` || (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s at %s: %v, want %q", options, m.Point, err, want)
		}
	}
}

func TestNFSVersion(t *testing.T) {
	t.Parallel()
	for super, want := range map[string]Status{
		"nfs4 server:/ rw,vers=4.2,hard":         Passed,
		"nfs4 server:/ rw,vers=4.1,hard":         Passed,
		"nfs4 server:/ rw,vers=4,minorversion=1": Passed,
		"ext4 /dev/sda rw":                       Passed,
		"nfs4 server:/ rw,vers=4.0,hard":         Failed,
		"nfs4 server:/ rw,vers=4,minorversion=0": Failed,
		"nfs server:/ rw,mountvers=3,vers=3":     Failed,
		"nfs4 server:/ rw":                       Warning,
	} {
		v := &volume{mount: findMount("70 7 0:50 / /mnt rw - "+super+"\n", 70)}
		if result, _ := v.try(check{run: (*volume).nfsVersion}, time.Minute); result.Status != want {
			t.Errorf("%s: %+v, want %s", super, result, want)
		}
	}
}

func TestOperationsOfAMount(t *testing.T) {
	t.Parallel()
	const mountstats = `device server:/ mounted on /mnt/a with fstype nfs4 statvers=1.1
	        READ: 5 5 0
	    READLINK: 100 100 0
	   READ_PLUS: 2 2 0
device /dev/sda mounted on /data with fstype ext4
device server:/ mounted on /mnt/b with fstype nfs4 statvers=1.1
	        READ: 1000 1000 0
`
	if n, known := (mount{vfs.Mount{Point: "/mnt/a"}}).countIn(mountstats, "READ"); n != 7 || !known {
		t.Errorf("%d reads, known: %v", n, known)
	}
	if _, known := (mount{vfs.Mount{Point: "/data"}}).countIn(mountstats, "READ"); known {
		t.Error("a local mount has counters")
	}
}
