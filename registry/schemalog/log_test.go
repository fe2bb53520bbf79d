package schemalog

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/meta"
	"kaas/registry"
	"kaas/registry/state"
)

func TestNoBrokerLacksAnAcknowledgedID(t *testing.T) {
	c := newCluster(t)
	nodes := []*node{c.start().lead(c.newDisk()), c.start(), c.start()}
	for i := range 12 {
		name, id := fmt.Sprint("s", i), int32(i+1)
		through := nodes[i%len(nodes)]
		through.register(name, id)
		if got := through.Image().Counts().Versions; got != int64(id) {
			t.Fatalf("Submit has returned with %d versions in the image, want %d", got, id)
		}
		for _, n := range nodes {
			n.has(id, name)
		}
	}
	if !nodes[0].Leads() || nodes[1].Leads() {
		t.Errorf("the leader leads: %v, another broker: %v", nodes[0].Leads(), nodes[1].Leads())
	}
}

func TestConcurrentWritersGetDifferentIDs(t *testing.T) {
	c := newCluster(t)
	d := c.newDisk()
	nodes := []*node{c.start().lead(d), c.start(), c.start()}
	var names sync.Map
	var writers sync.WaitGroup
	var acknowledged atomic.Int64
	const each = 20
	for w := range 6 {
		writers.Go(func() {
			for i := 0; i < each; {
				name := fmt.Sprintf("s%d_%d", w, i)
				r := nodes[w%len(nodes)].post(name)
				if r.Code == state.CodeNoLeader {
					continue
				}
				if other, taken := names.LoadOrStore(r.ID, name); r.Code != 0 || taken {
					t.Errorf("%s got %+v; that id is %v", name, r, other)
				}
				acknowledged.Add(1)
				i++
			}
		})
	}
	for move := range 4 { // planned moves, which leave the fence alone
		testutil.Await(t, "the writers make progress", func() bool { return acknowledged.Load() >= int64(move+1)*each })
		nodes[move%len(nodes)].resign()
		nodes[(move+1)%len(nodes)].lead(d)
	}
	writers.Wait()
	for _, n := range append(nodes, c.start()) {
		for id, name := range names.Range {
			n.has(id.(int32), name.(string))
		}
	}
}

func TestKnownSchemasAreServedWithoutALeader(t *testing.T) {
	c := newCluster(t)
	leader, follower := c.start().lead(c.newDisk()), c.start()
	follower.catchUp()
	began := time.Now()
	leader.register("a", 1)
	testutil.Await(t, "the follower has the schema unasked", func() bool { return follower.Image().Counts().Versions == 1 })
	t.Logf("the follower had it after %v", time.Since(began))

	leader.resign()
	for _, n := range []*node{leader.impatient(), follower.impatient()} {
		n.has(1, "a")
		if r := n.get(2); r.Code != state.CodeNoLeader {
			t.Errorf("an unknown id gets %+v", r)
		}
	}
}

func TestBrokerThatHasNotLoadedIsNotEmpty(t *testing.T) {
	c := newCluster(t)
	n := c.start().impatient()
	n.refuses(registry.ErrNoLeader, "try again")
	if r := n.call("GET", "/subjects", ""); r.Code != state.CodeNoLeader || n.Loaded() || n.Err() == nil {
		t.Errorf("got %+v, loaded %v, error %v", r, n.Loaded(), n.Err())
	}
	c.start().lead(c.newDisk().add(written(t, "a", 1)))
	testutil.Await(t, "it loads by itself", func() bool { return n.Loaded() && n.Err() == nil })
	n.has(1, "a")
}

func TestReplacedLeaderHandsOutNothing(t *testing.T) {
	for name, ask := range map[string]func(*node) error{
		"a change": func(n *node) error {
			change := state.Change{Action: state.SetMode, Mode: "READONLY"}
			_, err := n.Submit(n.t.Context(), change.Encode())
			return err
		},
		"a change without records": func(n *node) error {
			_, err := n.local.Load().submit(n.t.Context(), []byte("{}"))
			return err
		},
		"a read": func(n *node) error {
			_, err := n.CatchUp(n.t.Context())
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			d := c.newDisk()
			old, next, follower := c.start().lead(d), c.start(), c.start()
			old.register("a", 1)
			taken := c.newDisk().add(d.batches()...)
			next.lead(taken).register("b", 2)
			follower.has(2, "b")

			d.sealed.Store(true)
			if err := ask(old.impatient()); !errors.Is(err, registry.ErrNoLeader) {
				t.Errorf("the replaced leader answers with the error %v", err)
			}
			if r := old.post("c"); r.Code != state.CodeNoLeader {
				t.Errorf("the replaced leader registers: %+v", r)
			}
			follower.believes.Store(old)
			follower.impatient().refuses(registry.ErrNoLeader, "try again")
			follower.has(2, "b")
		})
	}
}

func TestLeaderLoadsBeforeItWrites(t *testing.T) {
	c := newCluster(t)
	const stored = 1500
	var batches []batch.View
	padding := strings.Repeat("x", 300) // so that the log has several chunks
	for id := range int32(stored) {
		batches = append(batches, written(t, fmt.Sprint("s", id+1, padding), id+1))
	}
	leader := c.start().lead(c.newDisk().add(batches...))
	// This change is not checked against an image first, so it reaches the shard at once.
	change := state.Change{Action: state.DeleteSubject, Subject: fmt.Sprint("s", stored, padding)}
	answer, err := leader.Submit(t.Context(), change.Encode())
	testutil.Must(t, err)
	if result, err := state.DecodeResult(answer); err != nil || result.Refusal != nil {
		t.Fatalf("the last subject is not found: %s, %v", answer, err)
	}
	c.start().register("next", stored+1)
}

func TestNewLeaderKeepsItsImage(t *testing.T) {
	c := newCluster(t)
	d := c.newDisk()
	old, next := c.start().lead(d), c.start()
	old.register("a", 1)
	before := next.catchUp()
	old.resign()
	next.lead(c.newDisk().add(d.batches()...))
	testutil.Await(t, "the shard is loaded", next.Leads)
	if next.catchUp() != before {
		t.Error("the log was read again")
	}
	next.register("b", 2)
}

func TestLeaderWithoutTheRegistry(t *testing.T) {
	c := newCluster(t)
	c.leader.Store(c.listen())
	n := c.start().impatient()
	n.refuses(registry.ErrNoLeader, "has the schema registry off, or is of an older release")
}

func TestFailedCommitIsNotShown(t *testing.T) {
	c := newCluster(t)
	var failNextSync atomic.Bool
	files := &vfs.Faulty{FS: vfs.NewMem(), Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpDatasync && path.Ext(op.Name) == ".log" && failNextSync.Swap(false) {
			return unix.EIO
		}
		return nil
	}}
	d := openDisk(t, files, firstID, compacted())
	leader := c.start().lead(d)
	leader.register("a", 1)
	failNextSync.Store(true)
	if r := leader.post("b"); r.Code != state.CodeStorage {
		t.Fatalf("got %+v", r)
	}
	var r response
	testutil.Await(t, "the shard works again", func() bool {
		r = leader.post("c")
		return r.Code == 0
	})
	// A broker that reads the log from its start agrees, whatever became of the failed change.
	fresh := c.start()
	fresh.has(1, "a")
	fresh.has(r.ID, "c")
	if got, want := leader.catchUp().Counts(), fresh.catchUp().Counts(); got != want {
		t.Errorf("the leader has %+v, the log %+v", got, want)
	}
}

func TestRecordsOfAnotherWriterAreNotOverlooked(t *testing.T) {
	c := newCluster(t)
	d := c.newDisk()
	leader := c.start().lead(d)
	leader.register("a", 1)
	d.add(written(t, "b", 2))
	// The shard has decided this batch before the other writer's came.
	if _, err := leader.local.Load().shardLog().Append(written(t, "c", 2)); !errors.Is(err, errOtherWriter) {
		t.Fatalf("the append has the error %v", err)
	}
	leader.register("c", 3)
}

func TestChangeThatIsTooLarge(t *testing.T) {
	c := newCluster(t)
	settings := compacted()
	settings.MaxMessageBytes = 2000
	leader := c.start().lead(openDisk(t, vfs.NewMem(), firstID, settings))
	for _, n := range []*node{leader, c.start()} {
		schema := fmt.Sprintf(`{"type":"record","name":"a","doc":%q,"fields":[]}`, strings.Repeat("x", 2000))
		if r := n.call("POST", "/subjects/a/versions", fmt.Sprintf(`{"schema":%q}`, schema)); r.Code != state.CodeTooLarge {
			t.Errorf("got %+v", r)
		}
	}
	leader.register("a", 1)
}

func TestCallersContextEndsTheWait(t *testing.T) {
	c := newCluster(t)
	n := c.start()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := n.CatchUp(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("CatchUp: %v", err)
	}
	if _, err := n.Submit(ctx, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("Submit: %v", err)
	}
	n.stop()
	if _, err := n.CatchUp(t.Context()); !errors.Is(err, registry.ErrNoLeader) {
		t.Errorf("after Close: %v", err)
	}
}

// BenchmarkLoad is the start of a broker with the registry, on the leader and on another broker.
func BenchmarkLoad(b *testing.B) {
	for _, versions := range []int32{10_000, 100_000} {
		c := &cluster{t: b}
		c.setTopic(1, meta.SchemasTopicConfig())
		var batches []batch.View
		for id := range versions {
			batches = append(batches, written(b, fmt.Sprint("s", id), id+1))
		}
		d := c.newDisk().add(batches...)
		load := func(b *testing.B, n *node) {
			n.leaderWait.Store(int64(time.Minute))
			if got := n.catchUp().Counts().Versions; got != int64(versions) {
				b.Fatalf("%d versions are loaded", got)
			}
		}
		b.Run(fmt.Sprint("leader/", versions), func(b *testing.B) {
			for b.Loop() {
				n := c.start().lead(d)
				load(b, n)
				n.resign()
				n.stop()
			}
		})
		load(b, c.start().lead(d))
		b.Run(fmt.Sprint("follower/", versions), func(b *testing.B) {
			for b.Loop() {
				n := c.start()
				load(b, n)
				n.stop()
			}
		})
	}
}

func FuzzMessages(f *testing.F) {
	f.Add(encodeAnswer(nil, errMoving))
	f.Add(encodeAnswer(encodeChunk(&chunk{restart: true, losses: []loss{{3, "gone"}}, batches: testutil.SampleBatch()}), nil))
	f.Add(encodePosition(nil, position{end: 5}))
	f.Fuzz(func(t *testing.T, message []byte) {
		if at, err := decodePosition(message); err == nil && !strings.HasPrefix(string(message), string(encodePosition(nil, at))) {
			t.Errorf("%+v is encoded differently", at)
		}
		body, err := decodeAnswer(message)
		if err != nil {
			return
		}
		if c, err := decodeChunk(body); err == nil {
			r := reader{image: &state.Image{}}
			if _, err := r.read(&c); err != nil && !errors.Is(err, registry.ErrStorage) {
				t.Errorf("the error %v is none of a log", err)
			}
		}
	})
}

// Loaded reports whether Image has ever had the whole topic.
func (l *Log) Loaded() bool { return l.current.Load().loaded }
