package mirror_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/logstore/checkpoint"
	"kaas/mirror/report"
)

// newFollower starts a broker whose link leads to source, or nowhere for nil. All have one cluster
// id, as copies of one compose file do.
func newFollower(t *testing.T, source *broker, settings ...string) *pair {
	p := &pair{t: t, source: source, link: newLink(t, ""), clientFile: filepath.Join(t.TempDir(), "source.properties")}
	if source != nil {
		p.mend()
	}
	p.writeClientFile("bootstrap.servers=" + p.link.address())
	dir := testutil.MemoryDir(t)
	formatted := "version=1\ncluster.id=AAECAwQFBgcICQoLDA0ODw\nnode.id=1\ndirectory.id=" + checkpoint.NewUUIDString() + "\n"
	must(t, os.WriteFile(filepath.Join(dir, "meta.properties"), []byte(formatted), 0o644))
	p.copy = startBrokerIn(t, dir, p.mirrorSettings(append(settings, "node.id=1")...)...)
	return p
}

func TestChainIsCopiedAndRingIsFound(t *testing.T) {
	t.Parallel()
	for _, length := range []int{2, 3} {
		t.Run(fmt.Sprint(length), func(t *testing.T) {
			t.Parallel()
			first := newFollower(t, nil)
			first.copy.create("t", 1)
			first.copy.produce("t", 0, "a")
			ring, last := []*pair{first}, first
			for len(ring) < length {
				last = newFollower(t, last.copy)
				last.awaitEqual("t", 0)
				if r := last.copy.awaitSync(); len(r.Sync.Problems) > 0 || !last.hasSourceID("t") {
					t.Fatalf("in a chain: %+v", r.Sync)
				}
				ring = append(ring, last)
			}
			first.link.leadTo(last.copy.address)
			for _, p := range ring {
				p.copy.awaitProblem("mirroring runs in a loop")
			}
			first.copy.mustDelete("t")
			for _, p := range append(ring, first) {
				p.copy.awaitSync()
			}
			if first.copy.describe("t").ErrorCode == 0 {
				t.Fatal("the deleted topic has returned")
			}

			// A broker that has not reached its source since the start knows it from its copies.
			must(t, last.copy.Close())
			last.link.leadTo("")
			last.copy = startBrokerIn(t, last.copy.dir, last.mirrorSettings("node.id=1")...)
			first.link.leadTo(last.copy.address)
			first.copy.awaitSync()
			if first.copy.describe("t").ErrorCode == 0 {
				t.Error("the deleted topic has returned after a restart")
			}
		})
	}
}

func TestTwoClustersMayMirrorDifferentTopicsFromEachOther(t *testing.T) {
	t.Parallel()
	east := newFollower(t, nil, "mirror.topics=west")
	west := newFollower(t, east.copy, "mirror.topics=east")
	east.link.leadTo(west.copy.address)
	east.copy.create("east", 1)
	west.copy.create("west", 1)
	east.copy.awaitState("west", 0, report.Following, "")
	west.copy.awaitState("east", 0, report.Following, "")
	for _, p := range []*pair{east, west, east} {
		if r := p.copy.awaitSync(); len(r.Sync.Problems) > 0 {
			t.Errorf("problems: %q", r.Sync.Problems)
		}
	}
}
