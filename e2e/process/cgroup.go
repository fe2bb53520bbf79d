package process

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
)

// Cgroup is a control group with a memory limit, as a container has.
type Cgroup struct {
	t        *testing.T
	dir      string
	version1 bool
}

// MemoryCgroup makes a group of version 1 or 2, which needs root. Its processes must have ended
// when the test's cleanup removes it, so make it before starting them.
func MemoryCgroup(t *testing.T, limitBytes int64) *Cgroup {
	t.Helper()
	own, err := os.ReadFile("/proc/self/cgroup")
	Must(t, err)
	g := &Cgroup{t: t}
	// In version 2, a group that has processes cannot have children with limits, except the root.
	parent, limitFile := "/sys/fs/cgroup", "memory.max"
	noSwapFile := "memory.swap.max"
	if path := regexp.MustCompile(":memory:(.*)").FindSubmatch(own); path != nil {
		g.version1 = true
		parent, limitFile = "/sys/fs/cgroup/memory"+string(path[1]), "memory.limit_in_bytes"
		noSwapFile = "memory.swappiness"
	}
	if g.dir, err = os.MkdirTemp(parent, "kaas-test-"); err != nil {
		t.Skipf("no memory cgroup can be made: %v", err)
	}
	t.Cleanup(func() {
		Eventually(t, "the removal of "+g.dir, func() bool { return os.Remove(g.dir) == nil })
	})
	Must(t, g.write(limitFile, limitBytes))
	if err := g.write(noSwapFile, 0); !errors.Is(err, os.ErrNotExist) {
		Must(t, err)
	}
	if g.version1 {
		// It counts the buffers of sockets only after their own limit has been written.
		Must(t, g.write("memory.kmem.tcp.limit_in_bytes", -1))
	}
	return g
}

func (g *Cgroup) write(name string, value int64) error {
	file, err := os.OpenFile(filepath.Join(g.dir, name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(file, value)
	return errors.Join(err, file.Close())
}

// Command returns a command line that runs the given one in the group, under the same process id.
func (g *Cgroup) Command(command ...string) []string {
	procs := filepath.Join(g.dir, "cgroup.procs")
	return append([]string{"sh", "-c", `echo $$ >"$0" && exec "$@"`, procs}, command...)
}

// Add moves a running process into the group. What it has allocated so far is not counted.
func (g *Cgroup) Add(pid int) { Must(g.t, g.write("cgroup.procs", int64(pid))) }

// AnonymousBytes returns the memory of the group's heaps and stacks, without the page cache.
func (g *Cgroup) AnonymousBytes() int64 {
	g.t.Helper()
	if g.version1 {
		return g.read("memory.stat", "rss ")
	}
	return g.read("memory.stat", "anon ")
}

// ChargedBytes returns all that counts against a limit of version 2, except the page cache: heaps
// and stacks, the buffers of sockets, and the kernel's page tables, inodes and other objects.
func (g *Cgroup) ChargedBytes() int64 {
	g.t.Helper()
	if g.version1 {
		return g.AnonymousBytes() + g.read("memory.kmem.usage_in_bytes", "") + g.SocketBytes()
	}
	// One reading, because the page cache changes quickly. "kernel" needs Linux 5.18.
	stat := g.readFile("memory.stat")
	return g.number(stat, "anon ") + g.number(stat, "kernel ") + g.number(stat, "sock ")
}

// SocketBytes returns what the kernel charges for the buffers of the group's sockets.
func (g *Cgroup) SocketBytes() int64 {
	g.t.Helper()
	if g.version1 {
		return g.read("memory.kmem.tcp.usage_in_bytes", "")
	}
	return g.read("memory.stat", "sock ")
}

// read returns the number on the line of a file that begins with prefix.
func (g *Cgroup) read(name, prefix string) int64 {
	g.t.Helper()
	return g.number(g.readFile(name), prefix)
}

func (g *Cgroup) readFile(name string) []byte {
	g.t.Helper()
	text, err := os.ReadFile(filepath.Join(g.dir, name))
	Must(g.t, err)
	return text
}

func (g *Cgroup) number(text []byte, prefix string) int64 {
	g.t.Helper()
	line := regexp.MustCompile(`(?m)^` + prefix + `(\d+)$`).FindSubmatch(text)
	if line == nil {
		g.t.Fatalf("no number follows %q in:\n%s", prefix, text)
	}
	bytes, err := strconv.ParseInt(string(line[1]), 10, 64)
	Must(g.t, err)
	return bytes
}
