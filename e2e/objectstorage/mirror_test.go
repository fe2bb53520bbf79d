//go:build objectstorage

package objectstorage

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"kaas/e2e/logcopy"
	"kaas/internal/testkit/testutil"
)

// awaitCopy waits until the topic has the start, the end and the batches that it has at the source.
func (b *site) awaitCopy(source *site, topic string) {
	b.t.Helper()
	here := b.client()
	original, err := logcopy.Read(b.t.Context(), source.client(), topic, 0)
	must(b.t, err)
	eventually(b.t, "the copy equals the source", func() bool {
		copied, err := logcopy.Read(b.t.Context(), here, topic, 0)
		if err != nil {
			return false
		}
		must(b.t, copied.PrefixOf(original))
		return copied.Start == original.Start && copied.End == original.End
	})
}

func TestTieredMirroredTopic(t *testing.T) {
	t.Parallel()
	source := newBucket(t).broker().start()
	source.create("orders")
	source.write("orders", 4)
	clientFile := filepath.Join(testutil.MemoryDir(t), "source.properties")
	must(t, os.WriteFile(clientFile, []byte("bootstrap.servers="+source.Address+"\n"), 0o644))
	mirroring := []string{tiering, "mirror.source.config=" + clientFile, "mirror.sync.interval.ms=100"}
	k := newBucket(t)
	b := k.broker(mirroring...).start()
	b.awaitCopy(source, "orders")

	// Tiering is a setting of the copy, which the source's configuration leaves alone.
	altered, err := b.admin().AlterTopicConfigs(t.Context(), []kadm.AlterConfig{
		{Name: "remote.storage.enable", Value: new("true")}, {Name: "local.retention.bytes", Value: new("1")},
	}, "orders")
	must(t, err)
	must(t, altered[0].Err)
	source.write("orders", 2)
	b.awaitLocalStart("orders", 5)
	b.awaitCopy(source, "orders")

	// The log start moves to a segment that only the bucket has.
	var start kadm.Offsets
	start.AddOffset("orders", 0, 2, -1)
	deleted, err := source.admin().DeleteRecords(t.Context(), start)
	must(t, err)
	must(t, deleted.Error())
	b.awaitCopy(source, "orders")

	b.awaitCut()
	b.destroy()
	source.write("orders", 1)
	b = k.broker(mirroring...)
	k.run("restore", k.url, "--config", b.ConfigFile())
	b.start().awaitCopy(source, "orders")

	// A deleted copy would be mirrored again at once, so its restore runs without the source.
	before := b.awaitCut().Format(time.RFC3339Nano)
	b.StopCleanly()
	following := b.Settings
	b.Settings = append(following[:len(following):len(following)], "mirror.source.config=")
	_, err = b.start().admin().DeleteTopic(t.Context(), "orders")
	must(t, err)
	k.run("restore", k.url, "--config", b.ConfigFile(), "--topic", "orders", "--at", before)
	k.run("trash", "restore", "orders", "--config", b.ConfigFile())
	b.awaitCopy(source, "orders")
	b.StopCleanly()
	b.Settings = following
	source.write("orders", 1)
	b.start().awaitCopy(source, "orders")

	k.run("mirror", "promote", "orders", "--force", "--bootstrap", b.Address)
	b.write("orders", 2)
	b.awaitLocalStart("orders", 9)
	b.read("orders", 2, 10)
}

// The second copy has the id of the first, and fewer records.
func TestBackupOfATopicThatIsCopiedAgain(t *testing.T) {
	t.Parallel()
	source := newBucket(t).broker().start()
	source.create("orders")
	source.write("orders", 2)
	clientFile := filepath.Join(testutil.MemoryDir(t), "source.properties")
	must(t, os.WriteFile(clientFile, []byte("bootstrap.servers="+source.Address+"\n"), 0o644))
	k := newBucket(t)
	b := k.broker("mirror.source.config="+clientFile, "mirror.sync.interval.ms=100").start()
	b.awaitCopy(source, "orders")
	k.run("mirror", "promote", "orders", "--force", "--bootstrap", b.Address)
	b.write("orders", 3)
	b.awaitCut()

	_, err := b.admin().DeleteTopic(t.Context(), "orders")
	must(t, err)
	source.write("orders", 1)
	b.awaitCopy(source, "orders")
	b.awaitCut()
	b.destroy()
	b = k.broker()
	k.run("restore", k.url, "--config", b.ConfigFile())
	b.start().awaitCopy(source, "orders")

	ours, err := b.admin().ListTopics(t.Context())
	must(t, err)
	theirs, err := source.admin().ListTopics(t.Context())
	must(t, err)
	if ours["orders"].ID != theirs["orders"].ID {
		t.Errorf("the copy has the id %s, want %s", ours["orders"].ID, theirs["orders"].ID)
	}
}
