package lifecycle

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"kaas/cluster/assignment"
	"kaas/cluster/sharedvolume"
	"kaas/cluster/trash"
	"kaas/coord"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/kube/cache"
	"kaas/logstore"
	"kaas/meta"
	"kaas/obs"
)

const testBrokers = 3

var offsetsID = meta.UUID{0xff}

// cluster is three Managers on one log. The test runs their passes, and plays the API server, the
// caches and the coordinators. Broker n holds partition n of every topic, and broker 0 is the controller.
type cluster struct {
	t       *testing.T
	log     assignment.Log
	dir     trash.Dir
	now     time.Time
	brokers []*node
	api     map[string]*meta.KafkaTopic
	refusal error
	// elsewhere has the resources that exist outside the cluster's view, and forbidden is the error of asking for one.
	elsewhere map[string]*meta.KafkaTopic
	forbidden error

	mu sync.Mutex
	// offsets are the content of __consumer_offsets.
	offsets map[meta.UUID][]meta.CommittedOffset
}

type node struct {
	*Manager
	meta.ResourceStore
	c          *cluster
	down       bool
	markers    []assignment.Marker
	cached     map[string]*meta.KafkaTopic
	departures []cache.Departure
}

func newCluster(t *testing.T) *cluster {
	t.Parallel()
	c := &cluster{
		t: t, log: assignment.NewMemory("cluster"), dir: TrashDir(t.TempDir()), now: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC),
		api: map[string]*meta.KafkaTopic{}, offsets: map[meta.UUID][]meta.CommittedOffset{},
	}
	for id := range int32(testBrokers) {
		store, err := logstore.Open(t.Context(), logstore.Options{Dirs: []string{t.TempDir()}, Logger: obs.Discard()})
		testutil.Must(t, err)
		t.Cleanup(func() { testutil.Must(t, store.Close(context.Background())) })
		n := &node{c: c, cached: map[string]*meta.KafkaTopic{}}
		n.Manager = New(Options{
			Log: c.log, Self: assignment.IncarnationID(id + 1), NodeID: id, Store: store, Pool: n, Trash: c.dir,
			RetentionMs: time.Hour.Milliseconds(), Logger: obs.Discard(), Clock: func() time.Time { return c.now },
		})
		n.cache, n.broker = n, n
		c.brokers = append(c.brokers, n)
		c.update(func(change *assignment.Change) {
			change.Controller = 0
			change.AddIncarnation(assignment.Incarnation{NodeID: id, Phase: assignment.Running})
		})
	}
	c.place(meta.ConsumerOffsetsTopic, offsetsID)
	return c
}

func (c *cluster) update(change func(*assignment.Change)) {
	c.t.Helper()
	_, err := c.log.Update(c.t.Context(), func(next *assignment.Change) error { change(next); return nil })
	testutil.Must(c.t, err)
}

func (c *cluster) place(name string, id meta.UUID) {
	topic := &assignment.Topic{ID: id, Name: name, Phase: assignment.Active}
	for _, n := range c.brokers {
		topic.Partitions = append(topic.Partitions, assignment.Partition{Holder: n.options.Self, Created: true, Target: n.options.NodeID})
	}
	c.update(func(change *assignment.Change) { change.PutTopic(topic) })
}

// create makes a topic that all brokers know, with one committed offset in each shard.
func (c *cluster) create(name string) *meta.KafkaTopic {
	topic := meta.NewKafkaTopic(name)
	topic.Metadata.UID = "first"
	topic.Status = meta.KafkaTopicStatus{TopicID: meta.NewUUID(), TopicName: name, PartitionCount: testBrokers}
	id := topic.Status.TopicID
	c.place(name, id)
	for shard, n := range c.brokers {
		_, err := n.options.Store.Ensure(name, id, int32(shard), logstore.DefaultConfig())
		testutil.Must(c.t, err)
		group := "g"
		for coord.PartitionFor(group, testBrokers) != int32(shard) {
			group = string(rune(group[0] + 1))
		}
		c.offsets[id] = append(c.offsets[id], meta.CommittedOffset{Group: group, Offset: int64(shard)})
	}
	c.apply(topic, c.brokers...)
	return topic
}

// apply creates a resource, which only these brokers see.
func (c *cluster) apply(topic *meta.KafkaTopic, seenBy ...*node) {
	c.api[topic.Metadata.Name] = topic
	for _, n := range seenBy {
		n.cached[topic.Metadata.Name], n.departures = topic, nil
	}
}

// remove deletes a resource, which only these brokers see.
func (c *cluster) remove(topic *meta.KafkaTopic, seenBy ...*node) {
	delete(c.api, topic.Metadata.Name)
	for _, n := range seenBy {
		n.seeGone(topic)
	}
}

func (n *node) seeGone(topic *meta.KafkaTopic) {
	delete(n.cached, topic.Metadata.Name)
	n.departures = append(n.departures, cache.Departure{Topic: topic, At: n.c.now})
}

func recreated(topic *meta.KafkaTopic) *meta.KafkaTopic {
	again := topic.Copy()
	again.Metadata.UID += " again"
	return again
}

// settle runs the brokers that are up until the log stands still.
func (c *cluster) settle() {
	c.t.Helper()
	for range 20 {
		before := c.log.Current().Version
		c.now = c.now.Add(limits.TrashPoll)
		for _, n := range c.brokers {
			if !n.down {
				n.changePhases(c.t.Context(), c.log.Current())
				n.doUpkeep(c.t.Context(), c.log.Current())
				n.doOwnShare(c.t.Context(), c.log.Current())
			}
		}
		if c.log.Current().Version == before {
			return
		}
	}
	c.t.Fatal("the brokers keep changing the log")
}

// kill makes a broker Dead. Its shard stays without a coordinator until takeOverShard.
func (c *cluster) kill(n *node) {
	n.down = true
	c.update(func(change *assignment.Change) { change.EditIncarnation(n.options.Self).Phase = assignment.Dead })
}

func (c *cluster) takeOverShard(shard int, n *node) {
	c.update(func(change *assignment.Change) { change.EditTopic(offsetsID).Partitions[shard].Holder = n.options.Self })
}

// expect settles, and compares the topic with a text such as "trashed, 0 open, 3 on disk, offsets []".
func (c *cluster) expect(topic *meta.KafkaTopic, want string) {
	c.t.Helper()
	c.settle()
	id, phase, open, onDisk := topic.Status.TopicID, "forgotten", 0, 0
	if t := c.log.Current().Topics[id]; t != nil {
		phase = string(t.Phase)
	}
	for index, n := range c.brokers {
		if n.options.Store.Get(topic.Metadata.Name, int32(index)) != nil {
			open++
		}
		dirs, err := n.options.Store.Locate(topic.Metadata.Name, id, testBrokers)
		testutil.Must(c.t, err)
		onDisk += len(dirs)
	}
	var offsets []int64
	for _, o := range c.offsets[id] {
		offsets = append(offsets, o.Offset)
	}
	slices.Sort(offsets)
	if got := fmt.Sprintf("%s, %d open, %d on disk, offsets %v", phase, open, onDisk, offsets); got != want {
		c.t.Fatalf("got  %s\nwant %s", got, want)
	}
}

func (c *cluster) list() string {
	var out strings.Builder
	testutil.Must(c.t, trash.Client{Inbox: inbox{c.log}, Dir: c.dir}.WriteTable(&out, -1))
	return strings.Join(strings.Fields(out.String()), " ")
}

// ask runs `kaas trash`, and the brokers as soon as its request is in the log.
func (c *cluster) ask(wanted string, action trash.Action) string {
	var out strings.Builder
	result, changed := make(chan error, 1), c.log.Changed(c.log.Current().Version)
	go func() { result <- trash.Client{Inbox: inbox{c.log}, Dir: c.dir}.SubmitAndWait(&out, wanted, action) }()
	var err error
	select {
	case <-changed:
		c.settle()
		err = <-result
	case err = <-result:
	}
	if err != nil {
		return err.Error()
	}
	return out.String()
}

func (c *cluster) files() int {
	files, err := c.dir.Files()
	testutil.Must(c.t, err)
	return len(files)
}

func (n *node) Live() meta.ResourceStore           { return n }
func (n *node) Confirmed() bool                    { return true }
func (n *node) Topic(name string) *meta.KafkaTopic { return n.cached[name] }
func (n *node) Departures() []cache.Departure      { return n.departures }
func (n *node) VolumeChanged()                     {}
func (n *node) Knows(meta.UUID) bool               { return false }

func (n *node) Get(_ context.Context, _ meta.Kind, name string) (meta.Object, error) {
	if topic := n.c.api[name]; topic != nil {
		return topic, nil
	}
	return nil, meta.ErrNotFound
}

func (n *node) Survivor(_ context.Context, last meta.Object) (meta.Object, error) {
	if topic := n.c.elsewhere[last.Meta().Name]; topic != nil {
		return topic, nil
	}
	return nil, n.c.forbidden
}

// ReadSizes reports 100 bytes for each partition.
func (n *node) ReadSizes(holder assignment.IncarnationID) (sharedvolume.Sizes, error) {
	sizes := sharedvolume.Sizes{}
	for id := range maps.Keys(n.log.Current().Topics) {
		sizes[id] = map[int32]int64{int32(holder - 1): 100}
	}
	return sizes, nil
}

func (n *node) RestoreResource(_ context.Context, entry *trash.Entry, _ bool) error {
	if n.c.refusal == nil {
		n.c.apply(recreated(entry.Topic), n.c.brokers...)
	}
	return n.c.refusal
}

func (n *node) SaveShardOffsets(_ context.Context, shard int32, topics map[meta.UUID]string) (map[meta.UUID][]meta.CommittedOffset, error) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	saved := map[meta.UUID][]meta.CommittedOffset{}
	for id := range topics {
		saved[id] = slices.DeleteFunc(slices.Clone(n.c.offsets[id]), func(o meta.CommittedOffset) bool { return o.Offset != int64(shard) })
	}
	return saved, nil
}

func (n *node) DropShardOffsets(_ context.Context, shard int32, topics map[meta.UUID]string, wanted func(meta.UUID) bool) error {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	for id := range topics {
		n.c.offsets[id] = slices.DeleteFunc(n.c.offsets[id], func(o meta.CommittedOffset) bool { return o.Offset == int64(shard) && wanted(id) })
	}
	return nil
}

func (n *node) AppendMarker(_ context.Context, _ *logstore.Partition, marker assignment.Marker) error {
	n.markers = append(n.markers, marker)
	return nil
}

func (n *node) RestoreOffsets(_ context.Context, _ int32, _ string, id meta.UUID, saved []meta.CommittedOffset) error {
	for _, o := range saved {
		if !slices.Contains(n.c.offsets[id], o) {
			n.c.offsets[id] = append(n.c.offsets[id], o)
		}
	}
	return nil
}
