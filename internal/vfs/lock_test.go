package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// otherLocks are the locks that other programs take on the lock file.
var otherLocks = map[string]func(f *os.File) error{
	"fcntl, as Kafka": func(f *os.File) error {
		return unix.FcntlFlock(f.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})
	},
	"flock, as older binaries": func(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) },
}

func openLockFile(t *testing.T, name string) *os.File {
	t.Helper()
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f
}

func TestLockSeesOtherPrograms(t *testing.T) {
	t.Parallel()
	for kind, take := range otherLocks {
		name := filepath.Join(t.TempDir(), ".lock")
		if err := take(openLockFile(t, name)); err != nil {
			t.Fatal(err)
		}
		var locked *LockedError
		if _, err := OS.Lock(name); !errors.As(err, &locked) {
			t.Errorf("%s: %v", kind, err)
		}
		if st, err := os.Stat(name); err != nil || st.Size() != 0 {
			t.Errorf("%s: the other program's file was changed: %v", kind, err)
		}
	}
}

func TestLockSurvivesRemovalOfItsFile(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), ".lock")
	lock, err := OS.Lock(name)
	if err != nil {
		t.Fatal(err)
	}
	for _, removed := range []bool{false, true} {
		if removed {
			if err := os.Remove(name); err != nil {
				t.Fatal(err)
			}
		}
		var locked *LockedError
		if _, err := OS.Lock(name); !errors.As(err, &locked) {
			t.Fatalf("removed %v: second lock: %v", removed, err)
		}
		if renewed, err := RenewLock(lock); renewed != removed || err != nil {
			t.Fatalf("removed %v: renewed %v, %v", removed, renewed, err)
		}
		for kind, take := range otherLocks {
			if err := take(openLockFile(t, name)); !errors.Is(err, unix.EWOULDBLOCK) {
				t.Errorf("removed %v: %s: %v", removed, kind, err)
			}
		}
	}
	if err := lock.Unlock(); err != nil {
		t.Fatal(err)
	}
	if lock, err = OS.Lock(name); err != nil {
		t.Fatal(err)
	}
	if err := lock.Unlock(); err != nil {
		t.Fatal(err)
	}
}

func TestLockKeepsTheMarkOfItsFile(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), LockName)
	if err := os.WriteFile(name, make([]byte, MarkedLockBytes), 0o644); err != nil {
		t.Fatal(err)
	}
	lock, err := OS.Lock(name)
	if err != nil {
		t.Fatal(err)
	}
	if st, err := os.Stat(name); err != nil || st.Size() != MarkedLockBytes || readPID(name) != os.Getpid() {
		t.Errorf("%+v names pid %d: %v", st, readPID(name), err)
	}
	if err := lock.Unlock(); err != nil {
		t.Error(err)
	}
}

// A child between fork and exec shares the open file description, as a duplicate does.
func TestCloseLockedReleasesWhatAChildShares(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), LockName)
	file, err := lockFile(name)
	if err != nil {
		t.Fatal(err)
	}
	shared, err := unix.FcntlInt(file.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(shared)
	if err := CloseLocked(file); err != nil {
		t.Fatal(err)
	}
	lock, err := OS.Lock(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := lock.Unlock(); err != nil {
		t.Error(err)
	}
}
