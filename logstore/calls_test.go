package logstore

import (
	"maps"
	"strings"
	"sync"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

type calls map[string]int

var callNames = map[vfs.OpKind]string{
	vfs.OpOpen: "open", vfs.OpCreate: "create", vfs.OpMkdir: "mkdir", vfs.OpLink: "link",
	vfs.OpRename: "rename", vfs.OpRemove: "remove", vfs.OpDatasync: "sync", vfs.OpSyncDir: "sync",
}

// callCounter counts the calls on a partition's directory that can be requests to a metadata server.
type callCounter struct {
	vfs.FS

	mu sync.Mutex
	// +checklocks:mu
	calls calls
}

func countCalls(fsys vfs.FS) *callCounter {
	c := &callCounter{calls: calls{}}
	c.FS = &vfs.Faulty{FS: fsys, Before: func(op vfs.Op) error {
		if call, ok := callNames[op.Kind]; ok {
			c.note(call, op.Name)
		}
		return nil
	}}
	return c
}

func (c *callCounter) note(call, name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if strings.Contains(name, "/t-0") || strings.Contains(name, layout.IncomingName+"/") {
		c.calls[call]++
	}
}

func (c *callCounter) List(dir string) ([]vfs.Entry, error) {
	c.note("list", dir)
	return c.FS.List(dir)
}

func (c *callCounter) Revalidate(dir string) error {
	c.note("revalidate", dir)
	return c.FS.Revalidate(dir)
}

func (c *callCounter) Stat(name string) (vfs.Entry, error) {
	c.note("stat", name)
	return c.FS.Stat(name)
}

func (c *callCounter) expect(t *testing.T, want calls) {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !maps.Equal(c.calls, want) {
		t.Errorf("the calls are %v, want %v", c.calls, want)
	}
}

// A failover makes these calls for each partition, one after the other and over the network.
func TestCallsPerPartition(t *testing.T) {
	t.Run("creation", func(t *testing.T) {
		counter := countCalls(memoryVolume(t))
		incarnation(t, counter, "/v/a").create()
		counter.expect(t, calls{"mkdir": 1, "create": 2, "rename": 1, "sync": 2})
	})
	for name, c := range map[string]struct {
		snapshot bool
		want     calls
	}{
		"takeover of an empty partition": {false, calls{
			"list": 3, "mkdir": 1, "link": 2, "create": 3, "remove": 1, "rename": 2,
			"revalidate": 2, "open": 7, "stat": 2, "sync": 3,
		}},
		"takeover behind a snapshot": {true, calls{
			"list": 3, "mkdir": 1, "link": 4, "create": 5, "rename": 2,
			"revalidate": 2, "open": 17, "stat": 4, "sync": 8,
		}},
	} {
		t.Run(name, func(t *testing.T) {
			m := memoryVolume(t)
			counter := countCalls(m)
			a, b := incarnation(t, m, "/v/a", roomyJournal), incarnation(t, counter, "/v/b")
			config := DefaultConfig()
			config.IndexIntervalBytes = 1
			old, err := a.s.EnsureIn(a.dir(), leadAt(0), config)
			testutil.Must(t, err)
			var h history
			if c.snapshot {
				h.write(t, old, 2)
				a.s.checkpoint()
				h.write(t, old, 1)
			}
			p, _ := b.takeOver(a.dir(), 1)
			counter.expect(t, c.want)
			if end := p.LogEndOffset(); end != old.LogEndOffset() {
				t.Errorf("the log ends at %d, want %d", end, old.LogEndOffset())
			}
		})
	}
}
