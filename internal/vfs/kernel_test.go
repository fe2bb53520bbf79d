package vfs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

func TestOldestKernel(t *testing.T) {
	for release, supported := range map[string]bool{
		"3.10.0-1160.el7.x86_64": false, "4.9.0": false, "4.17.19": false, "": false,
		"4.18.0-553.el8_10.x86_64": true, "5.4.0": true, "6.12.43+deb12-cloud-amd64": true,
	} {
		if err := CheckKernel(release); (err == nil) != supported {
			t.Errorf("%q: %v", release, err)
		}
	}
}

// forbid makes a system call fail on this thread, which ends with its goroutine.
func forbid(call uint32, errno unix.Errno) error {
	runtime.LockOSThread()
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: call, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(errno)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	_, _, failed := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER,
		uintptr(unsafe.Pointer(&program)))
	if failed != 0 {
		return failed
	}
	return nil
}

func TestWriteSyncWithoutPwritev2(t *testing.T) {
	for _, errno := range []unix.Errno{unix.ENOSYS, unix.EPERM, unix.EOPNOTSUPP} {
		t.Run(fmt.Sprint(errno), func(t *testing.T) {
			name := filepath.Join(t.TempDir(), "file")
			f, err := OS.OpenFile(name, Create)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			if err := forbid(unix.SYS_PWRITEV2, errno); err != nil {
				t.Skip("this kernel takes no seccomp filter:", err)
			}
			if err := f.WriteSync([]byte("kept"), 0); err != nil {
				t.Fatal(err)
			}
			if got, err := os.ReadFile(name); err != nil || string(got) != "kept" {
				t.Errorf("the file holds %q, %v", got, err)
			}
			if err := forbid(unix.SYS_FDATASYNC, unix.EIO); err != nil {
				t.Fatal(err)
			}
			if err := f.WriteSync([]byte("lost"), 0); !errors.Is(err, unix.EIO) {
				t.Errorf("the write did not depend on a sync: %v", err)
			}
		})
	}
}
