package server

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/base/limits"
	"kaas/internal/testkit/testutil"
)

func TestMappedAppendsKey(t *testing.T) {
	t.Parallel()
	// appendSmall reports how the log looks after enough small batches for a window.
	appendSmall := func(overrides ...string) (mapped, padded bool) {
		dir, err := filepath.EvalSymlinks(t.TempDir())
		testutil.Must(t, err)
		c := startIn(t, dir, overrides...)
		c.fill("t", 4*limits.WindowAfterBatches, map[string]*string{"flush.messages": new("1000000"), "retention.ms": new("-1")})
		name := filepath.Join(dir, "t-0", "00000000000000000000.log")
		running, err := os.Stat(name)
		testutil.Must(t, err)
		maps, err := os.ReadFile("/proc/self/maps")
		testutil.Must(t, err)
		c.end() // a clean stop removes the zeros
		stopped, err := os.Stat(name)
		testutil.Must(t, err)
		return regexp.MustCompile(` rw-s .*` + regexp.QuoteMeta(name)).Match(maps), running.Size() > stopped.Size()
	}
	if mapped, padded := appendSmall("log.mapped.appends.enable=false"); mapped || padded {
		t.Errorf("with the key off, the log is mapped for writing: %t, and has zeros after its end: %t", mapped, padded)
	}

	var fs unix.Statfs_t
	testutil.Must(t, unix.Statfs(t.TempDir(), &fs))
	if fs.Type != unix.EXT4_SUPER_MAGIC && fs.Type != unix.XFS_SUPER_MAGIC || int64(fs.Bavail)*int64(fs.Bsize) < limits.AllocateFreeBytes {
		t.Skip("the default maps logs only on ext4 or XFS with free space")
	}
	if mapped, padded := appendSmall(); !mapped || !padded {
		t.Errorf("by default, the log is mapped for writing: %t, and has zeros after its end: %t", mapped, padded)
	}
}

func TestLocalRenoKey(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("/proc/sys/net/ipv4/tcp_congestion_control")
	system := strings.TrimSpace(string(text))
	if err != nil || !strings.HasPrefix(system, "bbr") {
		t.Skipf("the key matters only where the default is BBR; it is %q (%v)", system, err)
	}
	for want, overrides := range map[string][]string{"reno": nil, system: {"socket.local.reno.enable=false"}} {
		c := startIn(t, t.TempDir(), overrides...)
		client, err := net.Dial("tcp", c.Addr("PLAINTEXT").String())
		testutil.Must(t, err)
		defer client.Close()
		testutil.Eventually(t, func() error {
			if got, err := acceptedCongestionControl(client); err != nil || got != want {
				return fmt.Errorf("with %v the broker's socket uses %q, want %q (%v)", overrides, got, want, err)
			}
			return nil
		})
	}
}

// acceptedCongestionControl finds the other end of a connection among the descriptors of this process.
func acceptedCongestionControl(client net.Conn) (string, error) {
	entries, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return "", err
	}
	is := func(address unix.Sockaddr, err error, want net.Addr) bool {
		v4, ok := address.(*unix.SockaddrInet4)
		return err == nil && ok && v4.Port == want.(*net.TCPAddr).Port
	}
	for _, entry := range entries {
		fd, err := strconv.Atoi(entry.Name())
		if err != nil {
			return "", err
		}
		peer, peerErr := unix.Getpeername(fd)
		local, localErr := unix.Getsockname(fd)
		if is(peer, peerErr, client.LocalAddr()) && is(local, localErr, client.RemoteAddr()) {
			return unix.GetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION)
		}
	}
	return "", fmt.Errorf("the connection from %s was not accepted", client.LocalAddr())
}
