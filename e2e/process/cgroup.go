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

// ChargedBytes returns all that counts against the limit except the page cache: heaps and stacks,
// and the kernel's page tables, inodes and other objects.
func (g *Cgroup) ChargedBytes() int64 {
	g.t.Helper()
	if g.version1 {
		return g.AnonymousBytes() + g.read("memory.kmem.usage_in_bytes", "")
	}
	return g.read("memory.current", "") - g.read("memory.stat", "file ")
}

// ChargesSockets reports whether ChargedBytes includes the buffers of sockets.
func (g *Cgroup) ChargesSockets() bool { return !g.version1 }

// read returns the number on the line of a file that begins with prefix.
func (g *Cgroup) read(name, prefix string) int64 {
	g.t.Helper()
	text, err := os.ReadFile(filepath.Join(g.dir, name))
	Must(g.t, err)
	line := regexp.MustCompile(`(?m)^` + prefix + `(\d+)$`).FindSubmatch(text)
	if line == nil {
		g.t.Fatalf("%s has no number after %q:\n%s", name, prefix, text)
	}
	bytes, err := strconv.ParseInt(string(line[1]), 10, 64)
	Must(g.t, err)
	return bytes
}
