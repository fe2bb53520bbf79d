package server

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/cluster/lifecycle"
	"kaas/cluster/trash"
	"kaas/internal/testkit/testutil"
	"kaas/kube/filestore"
	"kaas/meta"
	"kaas/meta/config"
)

// startIn starts a broker with small internal topics.
func startIn(t *testing.T, dir string, overrides ...string) *configured {
	t.Helper()
	return startConfigured(t, append([]string{"log.dirs=" + dir, "offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=1"}, overrides...)...)
}

// fill creates a topic with this many records of a month ago, and returns its id.
func (c *configured) fill(topic string, records int, configs map[string]*string) meta.UUID {
	c.t.Helper()
	created, err := kadm.NewClient(c.client).CreateTopic(c.t.Context(), 1, 1, configs, topic)
	testutil.Must(c.t, err)
	c.client.PurgeTopicsFromClient(topic)
	for range records {
		record := &kgo.Record{Topic: topic, Value: []byte("x"), Timestamp: time.Now().AddDate(0, -1, 0)}
		testutil.Must(c.t, c.client.ProduceSync(c.t.Context(), record).FirstErr())
	}
	return meta.UUID(created.ID)
}

func (c *configured) commit(topic string, offset int64) {
	c.t.Helper()
	offsets := kadm.Offsets{}
	offsets.Add(kadm.Offset{Topic: topic, At: offset, LeaderEpoch: -1, Metadata: "note"})
	testutil.Must(c.t, kadm.NewClient(c.client).CommitAllOffsets(c.t.Context(), "readers", offsets))
}

// committed returns -1 when the group has no offset.
func (c *configured) committed(topic string) int64 {
	c.t.Helper()
	offsets, err := kadm.NewClient(c.client).FetchOffsets(c.t.Context(), "readers")
	testutil.Must(c.t, err)
	if o, ok := offsets.Lookup(topic, 0); ok && o.Metadata == "note" {
		return o.At
	}
	return -1
}

func (c *configured) manifest(topic string) string {
	return filepath.Join(c.resourcesDir(), "kafkatopic-"+meta.TopicResourceName(topic)+".yaml")
}

// rescan makes the broker take in edits without waiting for the grace period.
func (c *configured) rescan() {
	for hours := range 2 {
		c.resources.(*filestore.Store).Rescan(time.Now().Add(time.Duration(hours+1) * time.Hour))
	}
}

// removeFile removes a manifest and returns a function that puts it back.
func (c *configured) removeFile(path string) (putBack func()) {
	c.t.Helper()
	text, err := os.ReadFile(path)
	testutil.Must(c.t, err)
	testutil.Must(c.t, os.Remove(path))
	c.rescan()
	return func() { testutil.Must(c.t, os.WriteFile(path, text, 0o600)) }
}

func (c *configured) moveToTrash(topic string) (putBack func()) {
	c.t.Helper()
	id := c.images.Load().Topic(topic).ID
	putBack = c.removeFile(c.manifest(topic))
	testutil.Await(c.t, "the trash lists the topic", func() bool {
		out, err := c.listTrash()
		return err == nil && strings.Contains(out, id.String())
	})
	return putBack
}

func (c *configured) awaitTopic(topic string, id meta.UUID, records int64) {
	c.t.Helper()
	testutil.Await(c.t, "the topic is served with its id", func() bool {
		served := c.images.Load().Topic(topic)
		return served != nil && served.ID == id && (!c.images.Load().Clustered || c.serves(topic))
	})
	if p := c.store.Get(topic, 0); p.LogEndOffset()-p.LogStartOffset() != records {
		c.t.Fatalf("%s has offsets %d to %d, want %d records", topic, p.LogStartOffset(), p.LogEndOffset(), records)
	}
}

func (c *configured) serves(topic string) bool {
	ends, err := kadm.NewClient(c.client).ListEndOffsets(c.t.Context(), topic)
	return err == nil && ends.Error() == nil
}

// autoCreates reports whether Metadata creates a topic.
func (c *configured) autoCreates(topic string) bool {
	c.t.Helper()
	request := kmsg.NewPtrMetadataRequest()
	request.AllowAutoTopicCreation, request.Topics = true, []kmsg.MetadataRequestTopic{{Topic: &topic}}
	return ask[*kmsg.MetadataResponse](c, request).Topics[0].ErrorCode == 0
}

// listTrash does what `kaas trash list` does.
func (c *configured) listTrash() (string, error) {
	var out bytes.Buffer
	err := lifecycle.WithTrash(c.config.LogDirs, func(t trash.Client) error { return t.WriteTable(&out, config.DefaultBroker().TopicTrashRetentionMs) })
	return out.String(), err
}

// askTrash does what `kaas trash restore` and `kaas trash purge` do.
func (c *configured) askTrash(action trash.Action, wanted string) error {
	return lifecycle.WithTrash(c.config.LogDirs, func(t trash.Client) error { return t.SubmitAndWait(io.Discard, wanted, action) })
}

func (c *configured) directoriesOf(topic string) int {
	found, err := filepath.Glob(filepath.Join(c.store.Dirs()[0], topic+"-0*"))
	testutil.Must(c.t, err)
	return len(found)
}

func TestTrashKeepsRecordsAndOffsets(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startIn(t, dir)
	id := c.fill("orders", 3, nil)
	c.commit("orders", 2)
	putBack := c.moveToTrash("orders")
	testutil.Await(t, "the committed offset is gone", func() bool { return c.committed("orders") == -1 })
	if c.autoCreates("orders") {
		t.Error("a client has taken the name of a topic in the trash")
	}
	c.end()

	c = startIn(t, dir)
	if out, err := c.listTrash(); err != nil || !strings.Contains(out, "orders  "+id.String()+"  1") {
		t.Errorf("list: %q, %v", out, err)
	}
	putBack()
	c.awaitTopic("orders", id, 3)
	if got := c.committed("orders"); got != 2 || c.trash.Len() != 0 {
		t.Errorf("committed offset %d, %d entries", got, c.trash.Len())
	}
	c.end()

	c = startIn(t, dir)
	c.awaitTopic("orders", id, 3)
	_, err := kadm.NewClient(c.client).DeleteTopic(t.Context(), "orders")
	testutil.Must(t, err)
	testutil.Await(t, "the directory of the topic is deleted", func() bool { return c.directoriesOf("orders") == 0 })
	if c.trash.Len() != 0 {
		t.Error("DeleteTopics has used the trash")
	}
}

// aroundSwap calls a function before and after the write of a replacement, while the observer waits.
type aroundSwap struct {
	*filestore.Store
	call func()
}

func (s aroundSwap) UpdateWithStatus(ctx context.Context, object meta.Object) (meta.Object, error) {
	s.call()
	defer s.call()
	return s.Store.UpdateWithStatus(ctx, object)
}

func TestCrashDuringReplacement(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	dir, crashed := t.TempDir(), make(chan string, 16)
	s := &subject{configured: startIn(t, dir)}
	s.removeResource = func(topic string) { s.removeFile(s.manifest(topic)) }
	brief, kept := s.twoOfOneName()
	s.end()

	s.configured = &configured{Server: newServer(s.config), t: t}
	s.wrapResources = func(store meta.ResourceStore) meta.ResourceStore {
		return aroundSwap{store.(*filestore.Store), func() {
			image, err := "", os.ErrNotExist
			for try := 0; try < 10 && errors.Is(err, os.ErrNotExist); try++ { // a temporary file may go during the copy
				image = t.TempDir()
				err = os.CopyFS(image, os.DirFS(dir))
			}
			if err != nil {
				t.Error(err)
			}
			crashed <- image
		}}
	}
	testutil.Must(t, s.Start(t.Context()))
	err := s.askTrash(trash.Replace, "orders")
	testutil.Must(t, errors.Join(err, s.Shutdown(t.Context())))
	if close(crashed); len(crashed) < 2 {
		t.Fatal("the resource was not replaced in one write")
	}
	for image := range crashed {
		s.configured = startIn(t, image, eagerRetention...)
		s.undoReplacement(brief, kept)
		s.end()
	}
}

func TestExpiredTopicDoesNotComeBack(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), "topic.trash.retention.ms=0")
	id := c.fill("orders", 1, nil)
	putBack := c.removeFile(c.manifest("orders"))
	testutil.Await(t, "the directory of the topic is deleted", func() bool { return c.directoriesOf("orders") == 0 && c.trash.Len() == 0 })
	putBack()
	testutil.Await(t, "the topic is served", func() bool { return c.images.Load().Topic("orders") != nil })
	if c.images.Load().Topic("orders").ID == id {
		t.Error("an empty topic has the id of the purged one")
	}
}

func TestProtectedTopicStaysWithoutItsManifest(t *testing.T) {
	t.Parallel()
	for setting, deletion := range map[string]error{
		"delete.topic.enable=false":           kerr.TopicDeletionDisabled,
		`delete.topic.policy=principal != ""`: nil,
	} {
		dir := t.TempDir()
		c := startIn(t, dir, setting)
		id := c.fill("orders", 1, nil)
		refusal := func() string {
			object, err := c.resources.Get(t.Context(), meta.KindTopic, "orders")
			testutil.Must(t, err)
			if condition := meta.FindCondition(object.(*meta.KafkaTopic).Status.Conditions, filestore.ConditionFileValid); condition != nil {
				return condition.Message
			}
			return ""
		}
		putBack := c.removeFile(c.manifest("orders"))
		for range 2 {
			if key, _, _ := strings.Cut(setting, "="); !strings.Contains(refusal(), key) {
				t.Errorf("%s: the condition says %q", setting, refusal())
			}
			c.end()
			c = startIn(t, dir, setting)
			c.awaitTopic("orders", id, 1)
		}
		putBack()
		testutil.Await(t, "the condition is cleared", func() bool { return refusal() == "" })
		c.removeFile(c.manifest("orders"))
		if deleted, _ := kadm.NewClient(c.client).DeleteTopic(t.Context(), "orders"); deleted.Topic != "orders" || deleted.Err != deletion {
			t.Errorf("%s: DeleteTopics: %+v", setting, deleted)
		}
	}
}

func TestSetAsideTopicIsRestoredWithoutItsStatus(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startIn(t, dir)
	c.fill("other", 0, nil)
	ids := map[string]meta.UUID{"a": c.fill("a", 2, nil), "b": c.fill("b", 3, nil)}
	c.end()
	testutil.Must(t, errors.Join(os.Remove(c.manifest("a")), os.Remove(c.manifest("b"))))
	c = startIn(t, dir, "topic.trash.retention.ms=0") // which must not apply to them
	c.fill("b", 0, map[string]*string{"retention.ms": kadm.StringPtr("9000000000")})
	for name, want := range map[string]struct{ records, retentionMs int64 }{"a": {2, -1}, "b": {3, 9000000000}} {
		err := c.askTrash(trash.Replace, ids[name].String())
		testutil.Must(t, err)
		c.awaitTopic(name, ids[name], want.records)
		if got := c.store.Get(name, 0).Config().RetentionMs; got != want.retentionMs {
			t.Errorf("%s has retention.ms %d", name, got)
		}
	}
}
