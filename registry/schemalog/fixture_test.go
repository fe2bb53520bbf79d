package schemalog

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kaas/codec/batch"
	"kaas/coord/shardlog"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/netio/peer"
	"kaas/obs"
	"kaas/registry"
	"kaas/registry/rest"
	"kaas/registry/state"
)

var firstID, otherID = meta.UUID{1}, meta.UUID{2}

// cluster stands for the assignment and the resources. Its nodes talk over real peer connections.
type cluster struct {
	t      testing.TB
	images meta.Images
	leader atomic.Pointer[node]
	nodes  int32
}

func newCluster(t *testing.T) *cluster {
	t.Parallel()
	c := &cluster{t: t}
	c.setTopic(1, meta.SchemasTopicConfig())
	return c
}

func (c *cluster) setTopic(partitions int, settings map[string]string) {
	topic := &meta.Topic{Name: meta.SchemasTopic, ID: firstID, Partitions: make([]meta.PartitionInfo, partitions), Config: settings}
	c.images.Store(meta.NewImage("test", 0, 0, nil, []*meta.Topic{topic}))
}

// node is one broker.
type node struct {
	*Log
	t       testing.TB
	cluster *cluster
	peers   *peer.Node
	api     http.Handler
	// disk has the partition while the node serves it.
	disk atomic.Pointer[disk]
	// cut hides the leader from the node. With believes set, it sees that one instead.
	cut      atomic.Bool
	believes atomic.Pointer[node]
}

func (c *cluster) listen() *node {
	c.nodes++
	peers, err := peer.Listen(peer.Options{Key: make([]byte, 32), NodeID: c.nodes, ListenerHost: "127.0.0.1", Logger: obs.Discard()})
	testutil.Must(c.t, err)
	c.t.Cleanup(peers.Close)
	return &node{t: c.t, cluster: c, peers: peers}
}

func (c *cluster) start(change ...func(*Options)) *node {
	n := c.listen()
	o := Options{
		Logger: obs.Discard(), Images: &c.images, Config: config.DefaultBroker(),
		Create:  func(context.Context) error { return errors.New("the test creates no topic") },
		Cluster: &Cluster{Peers: n.peers, Leader: n.leaderAddress, ConfirmFence: n.confirmFence},
	}
	for _, f := range change {
		f(&o)
	}
	n.Log = New(o)
	n.leaderWait.Store(int64(time.Minute)) // a busy machine may load a log for longer than the default
	n.api = rest.New(rest.Options{Logger: o.Logger, Service: registry.New(registry.Options{Log: n.Log, Logger: o.Logger})})
	n.Start()
	c.t.Cleanup(n.stop)
	return n
}

func (n *node) stop() { testutil.Must(n.t, n.Close(context.Background())) }

func (n *node) leaderAddress(meta.UUID) string {
	leader := n.believes.Load()
	if leader == nil {
		leader = n.cluster.leader.Load()
	}
	if leader == nil || leader == n || n.cut.Load() {
		return ""
	}
	return leader.peers.Address()
}

func (n *node) confirmFence(done func(error)) { n.disk.Load().store.ConfirmFence(done) }

// lead makes the node the leader. An earlier one is not told.
func (n *node) lead(d *disk) *node {
	n.disk.Store(d)
	n.cluster.leader.Store(n)
	n.PartitionAdded(d.log)
	n.t.Cleanup(n.stop) // before the disk closes, as in a broker, even if the disk is the younger
	return n
}

// resign leaves the cluster without a leader.
func (n *node) resign() {
	n.PartitionRemoved()
	n.cluster.leader.Store(nil)
}

// impatient shortens the wait for a leader.
func (n *node) impatient() *node {
	n.leaderWait.Store(int64(200 * time.Millisecond))
	return n
}

type response struct {
	Code    int    `json:"error_code"`
	Message string `json:"message"`
	ID      int32  `json:"id"`
	Schema  string `json:"schema"`
}

func (n *node) call(method, path, body string) (r response) {
	request := httptest.NewRequestWithContext(n.t.Context(), method, path, strings.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	recorder := httptest.NewRecorder()
	n.api.ServeHTTP(recorder, request)
	if bytes.HasPrefix(recorder.Body.Bytes(), []byte("{")) {
		if err := json.Unmarshal(recorder.Body.Bytes(), &r); err != nil {
			n.t.Errorf("%s %s: %v", method, path, err)
		}
	}
	return r
}

func (n *node) must(method, path string) {
	n.t.Helper()
	if r := n.call(method, path, ""); r.Code != 0 {
		n.t.Fatalf("%s %s: %+v", method, path, r)
	}
}

func schemaOf(name string) string {
	return fmt.Sprintf(`{"type":"record","name":"%s","fields":[]}`, name)
}

// post registers a schema of this name in the subject of this name.
func (n *node) post(name string) response {
	return n.call("POST", "/subjects/"+name+"/versions", fmt.Sprintf(`{"schema":%q}`, schemaOf(name)))
}

func (n *node) register(name string, wantID int32) {
	n.t.Helper()
	if r := n.post(name); r.Code != 0 || r.ID != wantID {
		n.t.Fatalf("registering %s: got %+v, want the id %d", name, r, wantID)
	}
}

func (n *node) deleteForGood(subject string) {
	n.t.Helper()
	n.must("DELETE", "/subjects/"+subject)
	n.must("DELETE", "/subjects/"+subject+"?permanent=true")
}

func (n *node) get(id int32) response { return n.call("GET", fmt.Sprint("/schemas/ids/", id), "") }

func (n *node) has(id int32, name string) {
	n.t.Helper()
	if r := n.get(id); r.Schema != schemaOf(name) {
		n.t.Fatalf("the id %d is %+v, want the schema %s", id, r, name)
	}
}

func (n *node) catchUp() *state.Image {
	n.t.Helper()
	image, err := n.CatchUp(n.t.Context())
	testutil.Must(n.t, err)
	return image
}

// refuses checks that both CatchUp and Submit fail.
func (n *node) refuses(kind error, text string) {
	n.t.Helper()
	_, readErr := n.CatchUp(n.t.Context())
	_, writeErr := n.Submit(n.t.Context(), []byte("{}"))
	for _, err := range []error{readErr, writeErr} {
		if !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
			n.t.Fatalf("got %v, want %q with %q", err, kind, text)
		}
	}
}

// disk is a log directory with the partition, behind a fence.
type disk struct {
	t      testing.TB
	files  vfs.FS
	store  *logstore.Store
	log    *logstore.Partition
	sealed atomic.Bool
	closed bool
}

// Check implements logstore.Fence.
func (d *disk) Check() error {
	if d.sealed.Load() {
		return errors.New("the fence is sealed")
	}
	return nil
}

func compacted() logstore.Config {
	c := logstore.DefaultConfig()
	c.CleanupDelete, c.CleanupCompact, c.MaxMessageBytes = false, true, meta.SchemasBatchBytes
	return c
}

func (c *cluster) newDisk() *disk { return openDisk(c.t, vfs.NewMem(), firstID, compacted()) }

func openDisk(t testing.TB, files vfs.FS, id meta.UUID, settings logstore.Config) *disk {
	d := &disk{t: t, files: files}
	var err error
	d.store, err = logstore.Open(t.Context(), logstore.Options{
		Dirs: []string{"/data"}, FS: files, Logger: obs.Discard(), Fence: d, JournalBytes: -1, InitialDelayMs: 1,
		Cleaner: logstore.CleanerOptions{BackoffMs: 5, DedupeBufferBytes: 1 << 20},
	})
	testutil.Must(t, err)
	t.Cleanup(d.close)
	d.log, err = d.store.Ensure(meta.SchemasTopic, id, 0, settings)
	testutil.Must(t, err)
	return d
}

func (d *disk) close() {
	if d.closed {
		return
	}
	d.closed = true
	if err := d.store.Close(context.Background()); err != nil && !d.sealed.Load() {
		d.t.Error(err)
	}
}

func (d *disk) reopen() *disk {
	d.close()
	return openDisk(d.t, d.files, firstID, compacted())
}

// batches returns the committed ones.
func (d *disk) batches() (all []batch.View) {
	for offset := d.log.LogStartOffset(); offset < d.log.HighWatermark(); {
		rest, err := shardlog.Read(d.log, offset, logstore.ReadUncommitted, new([]byte))
		testutil.Must(d.t, err)
		for len(rest) > 0 {
			var view batch.View
			view, rest, err = batch.Next(rest)
			testutil.Must(d.t, err)
			all, offset = append(all, view), view.LastOffset()+1
		}
	}
	return all
}

// add appends batches, as a takeover or a restore does.
func (d *disk) add(batches ...batch.View) *disk {
	for _, view := range batches {
		_, err := d.log.AppendRecords(bytes.Clone(view), logstore.AppendOptions{Origin: logstore.OriginCoordinator})
		testutil.Must(d.t, err)
	}
	testutil.Await(d.t, "the batches are committed", func() bool { return d.log.HighWatermark() == d.log.LogEndOffset() })
	return d
}

// written returns a batch as another registry has written it: one schema, named like its subject.
func written(t testing.TB, name string, id int32) batch.View {
	var b batch.Builder
	b.Append(time.Now().UnixMilli(),
		fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":1,"magic":1}`, name),
		fmt.Appendf(nil, `{"subject":%q,"version":1,"id":%d,"schema":%q,"deleted":false}`, name, id, schemaOf(name)))
	view, err := b.Build(nil)
	testutil.Must(t, err)
	return view
}
