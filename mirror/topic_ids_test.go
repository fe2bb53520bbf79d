package mirror_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
	"kaas/mirror/report"
)

func (b *broker) mustDelete(topic string) {
	b.t.Helper()
	_, err := b.admin.DeleteTopic(b.t.Context(), topic)
	must(b.t, err)
}

func (p *pair) hasSourceID(topic string) bool {
	return p.copy.describe(topic).TopicID == p.source.describe(topic).TopicID
}

func (b *broker) awaitOwnIDWarning(topic string) {
	b.t.Helper()
	b.awaitReport("the warning", func(r *report.Report) bool {
		return strings.Contains(fmt.Sprint(r.Sync.Warnings), "restart their clients when they move: "+topic)
	})
}

func TestCopyHasTheSourcesIDAlsoTheSecondTime(t *testing.T) {
	p := newPair(t)
	p.source.create("t", 2)
	p.source.produce("t", 0, "a")
	p.startCopy()
	p.awaitEqual("t", 0)
	if !p.hasSourceID("t") {
		t.Fatal("the first copy has an id of its own")
	}
	p.copy.promote("t")
	p.copy.produce("t", 0, "old", "older")
	p.copy.mustDelete("t")
	p.source.produce("t", 0, "b")
	p.awaitEqual("t", 0)

	// Without a source, nothing could replace what a start destroys.
	must(t, p.copy.Close())
	p.copy = startBrokerIn(t, p.copy.dir)
	p.awaitEqual("t", 0)
	if !p.hasSourceID("t") {
		t.Error("the second copy has an id of its own")
	}
}

func TestCopyLeavesItsIDToTheTrash(t *testing.T) {
	testutil.SkipIfShort(t)
	p := newPair(t)
	p.source.create("t", 1)
	p.source.create("other", 1)
	p.startCopy()
	p.copy.awaitState("t", 0, report.Following, "")
	p.copy.promote("t")
	p.copy.produce("t", 0, "only here")
	must(t, os.Remove(filepath.Join(p.copy.dir, "resources", "kafkatopic-t.yaml")))
	p.copy.awaitOwnIDWarning("t")
	p.awaitEqual("t", 0)
	testutil.Await(t, "the trash has the old record", func() bool {
		logs, err := filepath.Glob(filepath.Join(p.copy.dir, "t-0.*-stray", "*.log"))
		must(t, err)
		return slices.ContainsFunc(logs, func(path string) bool { // a gap begins a new segment
			content, err := os.ReadFile(path)
			must(t, err)
			return strings.Contains(string(content), "only here")
		})
	})
}

func TestDeclaredCopyKeepsItsOwnID(t *testing.T) {
	p := newPair(t)
	p.startCopy()
	p.copy.create("t", 1, "mirror.state=following")
	id := p.copy.describe("t").TopicID
	p.source.create("t", 1)
	p.source.produce("t", 0, "a")
	p.awaitEqual("t", 0)
	p.copy.awaitOwnIDWarning("t")
	if p.copy.describe("t").TopicID != id {
		t.Error("the id has changed")
	}
}

func TestManifestCanNameTheSourcesID(t *testing.T) {
	p := newPair(t)
	p.source.create("t", 1)
	p.source.produce("t", 0, "a")
	empty := startBroker(t)
	must(t, empty.Close())
	manifest := fmt.Sprintf("apiVersion: %s\nkind: KafkaTopic\nmetadata:\n  name: t\nspec:\n  config:\n"+
		"    mirror.state: following\nstatus:\n  topicId: %q\n", meta.APIVersion, meta.UUID(p.source.describe("t").TopicID))
	must(t, os.WriteFile(filepath.Join(empty.dir, "resources", "t.yaml"), []byte(manifest), 0o644))
	p.copy = startBrokerIn(t, empty.dir, p.mirrorSettings()...)
	p.awaitEqual("t", 0)
	if r := p.copy.awaitSync(); !p.hasSourceID("t") || len(r.Sync.Problems)+len(r.Sync.Warnings) > 0 {
		t.Errorf("report: %+v", r.Sync)
	}
}

func TestCopiesOfTopicsWithoutIDsGetNewOnes(t *testing.T) {
	p := newPair(t)
	p.source.create("a", 1)
	p.source.create("b", 1)
	p.link.changeResponses(func(response kmsg.Response) {
		if metadata, ok := response.(*kmsg.MetadataResponse); ok {
			for i := range metadata.Topics {
				metadata.Topics[i].TopicID = [16]byte{}
			}
		}
	})
	p.startCopy()
	p.copy.awaitSync()
	a, b := p.copy.describe("a").TopicID, p.copy.describe("b").TopicID
	if a == b || a == [16]byte{} || b == [16]byte{} {
		t.Errorf("the ids are %x and %x", a, b)
	}
}
