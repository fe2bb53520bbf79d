package netio

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
)

const descriptorsChild = "KAAS_NETIO_DESCRIPTORS_CHILD"

// A server that runs out of descriptors goes on serving those inside, and takes others when there is room again. It
// runs in a process of its own, whose limit it lowers.
func TestOutOfDescriptors(t *testing.T) {
	if os.Getenv(descriptorsChild) != "" {
		serveWithFewDescriptors(t)
		return
	}
	t.Parallel()
	child := exec.Command(os.Args[0], "-test.run", "^TestOutOfDescriptors$", "-test.v")
	child.Env = append(os.Environ(), descriptorsChild+"=1")
	stdin, err := child.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := child.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		stdin.Close() // the child ends
		if err := child.Wait(); err != nil {
			t.Errorf("the child: %v", err)
		}
	}()
	addr := ""
	lines := bufio.NewScanner(stdout)
	for addr == "" && lines.Scan() {
		fmt.Sscanf(lines.Text(), "serving on %s", &addr)
	}
	var log lockedBuffer
	go io.Copy(&log, stdout)
	inside := dial(t, addr)
	expectEcho(t, inside)
	var crowd []net.Conn
	for range 40 {
		crowd = append(crowd, dial(t, addr))
	}
	testutil.Await(t, "the server is out of descriptors", func() bool {
		return strings.Contains(log.String(), unix.EMFILE.Error())
	})
	expectEcho(t, inside)
	for _, c := range crowd {
		c.Close()
	}
	// gnet duplicates a new socket. So a connection is dropped if it takes the last free descriptor
	// before the server has closed the crowd's.
	testutil.Await(t, "a new connection is served", func() bool {
		c := dial(t, addr)
		defer c.Close()
		_, err := c.Write(frameOf([]byte("again")))
		if err == nil {
			_, err = c.Read(make([]byte, 1))
		}
		return err == nil
	})
}

func serveWithFewDescriptors(t *testing.T) {
	_, addr := startServer(t, &testHandler{frame: echo}, func(c *Config) {
		c.Logger = slog.New(slog.NewTextHandler(os.Stdout, nil))
	})
	open, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	limit := unix.Rlimit{Cur: uint64(len(open) + 12), Max: uint64(len(open) + 12)}
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	fmt.Printf("\nserving on %s\n", addr)
	io.Copy(io.Discard, os.Stdin)
}
