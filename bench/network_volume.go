package bench

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"kaas/bench/driver"
	"kaas/bench/rig"
)

const sftpServer = "/usr/lib/openssh/sftp-server"

// networkVolume is one directory and a mount of it for each node, with its own caches.
type networkVolume struct {
	export string
	mounts [clusterSize]string
}

// withNetworkVolume mounts a new directory with sshfs. Each mount talks to its own server through
// pipes, in which every reply is delayed.
func withNetworkVolume(o options, delay time.Duration, use func(*networkVolume) error) (err error) {
	for _, program := range []string{"sshfs", sftpServer} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("%w; on Debian, run apt-get install sshfs openssh-sftp-server", err)
		}
	}
	dir, err := os.MkdirTemp(o.DataParent, "kaas-bench-network-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	v := &networkVolume{export: filepath.Join(dir, "export")}
	if err := os.Mkdir(v.export, 0o755); err != nil {
		return err
	}
	for node := range v.mounts {
		v.mounts[node] = filepath.Join(dir, fmt.Sprint("mount-", node))
		unmount, mountErr := mountDelayed(v.export, v.mounts[node], delay)
		if mountErr != nil {
			return mountErr
		}
		defer unmount()
	}
	return use(v)
}

func mountDelayed(export, mount string, delay time.Duration) (unmount func(), err error) {
	server := exec.Command(sftpServer)
	client := exec.Command("sshfs", "-f", "-o", "passive,auto_unmount,dir_cache=no,negative_timeout=60,entry_timeout=60,attr_timeout=60", ":"+export, mount)
	output := &rig.LockedBuffer{}
	server.Stderr, client.Stderr = output, output
	requests, requestsErr := server.StdinPipe()
	replies, repliesErr := server.StdoutPipe()
	delayed, delayedErr := client.StdinPipe()
	if err := errors.Join(requestsErr, repliesErr, delayedErr, os.Mkdir(mount, 0o755)); err != nil {
		return nil, err
	}
	client.Stdout = requests
	if err := server.Start(); err != nil {
		return nil, err
	}
	if err := client.Start(); err != nil {
		return nil, errors.Join(err, requests.Close(), server.Wait())
	}
	var running sync.WaitGroup
	running.Go(func() { fmt.Fprint(output, copyDelayed(delayed, replies, delay)) })
	unmount = func() {
		_ = client.Process.Signal(syscall.SIGTERM) // it may have ended
		_ = server.Process.Kill()                  // the same
		running.Wait()
		_, _ = client.Wait(), server.Wait() // both end by a signal
	}
	for began := time.Now(); time.Since(began) < 5*time.Second; time.Sleep(10 * time.Millisecond) {
		var stat unix.Statfs_t
		if unix.Statfs(mount, &stat) == nil && stat.Type == unix.FUSE_SUPER_MAGIC {
			return unmount, nil
		}
	}
	unmount()
	return nil, fmt.Errorf("sshfs did not mount %s; it needs /dev/fuse: %s", mount, output)
}

// copyDelayed writes each piece of from after the delay, without limiting how many are on their way.
func copyDelayed(to io.Writer, from io.Reader, delay time.Duration) error {
	type piece struct {
		data []byte
		due  time.Time
	}
	pieces := make(chan piece, 4096)
	var writeErr error
	var writer sync.WaitGroup
	writer.Go(func() {
		writeErr = driver.LockPreciseThread()
		for p := range pieces {
			if driver.SleepUntil(p.due); writeErr == nil {
				_, writeErr = to.Write(p.data)
			}
		}
	})
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if n > 0 {
			pieces <- piece{bytes.Clone(buffer[:n]), time.Now().Add(delay)}
		}
		if err != nil {
			close(pieces)
			writer.Wait()
			return errors.Join(err, writeErr)
		}
	}
}
