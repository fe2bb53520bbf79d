package assignment

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/netio/peer"
)

// testBroker is a log with a real peer listener.
type testBroker struct {
	*FileLog
	*peer.Node
	fileCalls atomic.Int64
	watching  atomic.Bool
	// failWrites makes its own appends fail.
	failWrites atomic.Bool
	// lose gets the next request to append, which then fails. deliver sends it all the same.
	lose atomic.Pointer[func(deliver func())]
}

func (b *testBroker) Send(address string, m peer.Method, body []byte, done func([]byte, error)) {
	if bytes.Contains(body, []byte(`"watch"`)) {
		b.watching.Store(true)
	}
	if !bytes.Contains(body, []byte(`"append"`)) || b.lose.Load() == nil {
		b.Node.Send(address, m, body, done)
		return
	}
	lose := *b.lose.Swap(nil)
	lose(func() {
		answered := make(chan struct{})
		b.Node.Send(address, m, body, func([]byte, error) { close(answered) })
		<-answered
	})
	done(nil, peer.ErrTimeout)
}

// enter appends a broker's start. Node 0 is the controller. Until Connect it is like v0.4.0.
func enter(t *testing.T, dir string, node int32, options ...func(*Options)) *testBroker {
	peers, err := peer.Listen(peer.Options{
		Key: make([]byte, 32), NodeID: node, Address: "127.0.0.1:0",
		Logger: slog.New(slog.DiscardHandler),
	})
	testutil.Must(t, err)
	t.Cleanup(peers.Close)
	b := &testBroker{Node: peers}
	count := withFaults(func(op vfs.Op) error {
		b.fileCalls.Add(1)
		if op.Kind == vfs.OpCreate && b.failWrites.Load() {
			return syscall.EIO
		}
		return nil
	})
	usualInterval := func(o *Options) { o.interval = 0 }
	b.FileLog = openLog(t, dir, append(options, count, usualInterval)...)
	update(t, b, 1, func(c *Change) error {
		c.Controller = 0
		c.AddIncarnation(Incarnation{NodeID: node, Phase: Running, PeerAddress: peers.Address()})
		return nil
	})
	return b
}

// proxiedCluster returns when all but the first broker use that one as their proxy.
func proxiedCluster(t *testing.T, size int32) (dir string, brokers []*testBroker) {
	dir, other := newLog(t)
	brokers = append(brokers, enter(t, dir, 0))
	for node := int32(1); node < size; node++ {
		brokers = append(brokers, enter(t, other, node))
	}
	for i, b := range brokers {
		update(t, b, 1, nil)
		b.Connect(withoutFirstNews{b}, IncarnationID(i+1))
	}
	for _, b := range brokers[1:] {
		testutil.Await(t, "the broker watches the controller", b.watching.Load)
	}
	return dir, brokers
}

// withoutFirstNews drops the announcement of Connect, which would make the others read the volume
// at an unknown later time.
type withoutFirstNews struct{ *testBroker }

func (b withoutFirstNews) Send(to string, m peer.Method, body []byte, done func([]byte, error)) {
	if b.watching.Load() || !bytes.Contains(body, []byte(`"changed"`)) {
		b.testBroker.Send(to, m, body, done)
	}
}

func TestOnlyTheControllerUsesTheFiles(t *testing.T) {
	t.Parallel()
	dir, brokers := proxiedCluster(t, 3)
	before := brokers[1].fileCalls.Load() + brokers[2].fileCalls.Load()
	const each = assignmentSnapshotInterval / 2
	var writers sync.WaitGroup
	for _, b := range brokers {
		writers.Go(func() { update(t, b, each, increment) })
	}
	writers.Wait()
	want := openLog(t, dir, paused).Current()
	for i, b := range brokers {
		awaitCounter(t, b, 3*each)
		if got := update(t, b, 1, nil); !sameState(got, want) {
			t.Errorf("broker %d has %+v, and the volume %+v", i, got, want)
		}
	}
	if calls := brokers[1].fileCalls.Load() + brokers[2].fileCalls.Load() - before; calls != 0 {
		t.Errorf("the other brokers have made %d calls on the volume", calls)
	}
}

func TestUnansweredAppendCountsOnce(t *testing.T) {
	t.Parallel()
	for _, late := range []bool{false, true} {
		_, brokers := proxiedCluster(t, 2)
		afterwards := func() {}
		brokers[1].lose.Store(new(func(deliver func()) {
			if late {
				afterwards = deliver
			} else {
				deliver()
			}
		}))
		update(t, brokers[1], 1, increment)
		afterwards()
		if brokers[1].lose.Load() != nil {
			t.Fatal("the append has not gone to the proxy")
		}
		if got := update(t, brokers[0], 1, nil).NextProducerID; got != 1 {
			t.Errorf("late: %v: the change counts %d times", late, got)
		}
	}
}

func TestFailedAppendDoesNotHappenAfterARefresh(t *testing.T) {
	t.Parallel()
	_, brokers := proxiedCluster(t, 2)
	b := brokers[1]
	var deliverLate func()
	b.lose.Store(new(func(deliver func()) { deliverLate = deliver }))
	b.failWrites.Store(true)
	if _, err := b.Update(t.Context(), increment); !errors.Is(err, syscall.EIO) {
		t.Fatalf("got %v", err)
	}
	b.failWrites.Store(false)
	update(t, b, 1, nil)
	deliverLate()
	if got := update(t, b, 1, nil).NextProducerID; got != 0 {
		t.Error("the append has happened after a refresh had not shown it")
	}
}

func TestBrokersGoOnWithoutTheProxy(t *testing.T) {
	t.Parallel()
	_, brokers := proxiedCluster(t, 3)
	brokers[0].Node.Close()
	for i, b := range brokers {
		update(t, b, 1, increment)
		for _, other := range brokers {
			awaitCounter(t, other, int64(i+1))
		}
	}
}

func TestAppendOnTheVolumeIsAnnounced(t *testing.T) {
	t.Parallel()
	a, b := newLog(t)
	old, next := enter(t, a, 0, paused), enter(t, b, 1, paused)
	old.Connect(old, 1)
	next.Connect(next, 2)
	testutil.Await(t, "the start is known", func() bool { return old.Current().OfNode(1) != nil })
	update(t, next, 1, func(c *Change) error {
		c.Controller = 1
		return increment(c)
	})
	awaitCounter(t, old, 1)
}

func TestProxyPassesOnTheAppendsOfAnOlderRelease(t *testing.T) {
	t.Parallel()
	dir, brokers := proxiedCluster(t, 2)
	older := enter(t, dir, 2)
	update(t, older, 1, increment)
	awaitCounter(t, brokers[1], 1)
	update(t, brokers[1], 1, increment)
	awaitCounter(t, older, 2)
}

func TestPollIsSlowOnlyWhileAllBrokersAreHeard(t *testing.T) {
	c := NewChange(NewState("c"))
	for _, phase := range []Phase{Running, Running, Dead} {
		c.AddIncarnation(Incarnation{Phase: phase})
	}
	l := &FileLog{files: files{state: c.State}, connection: connection{&testBroker{}, 1}}
	for silence, want := range map[time.Duration]time.Duration{
		0: assignmentQuietPoll, time.Minute: assignmentPoll,
	} {
		l.server.heard = map[IncarnationID]time.Time{2: time.Now().Add(-silence)}
		if got := l.pollInterval(); got != want {
			t.Errorf("after a silence of %v the interval is %v, want %v", silence, got, want)
		}
	}
}

func TestProxyRefusesABrokerOnACopyOfTheVolume(t *testing.T) {
	t.Parallel()
	dir, brokers := proxiedCluster(t, 1)
	copied := filepath.Join(t.TempDir(), "cluster")
	testutil.Must(t, os.CopyFS(copied, os.DirFS(dir)))
	clone := enter(t, copied, 1, paused)
	want := update(t, brokers[0], 1, increment) // its number is that of the clone's start
	caller := &FileLog{files: files{last: clone.files.last}, connection: connection{clone, 2}}
	for _, action := range []proxyAction{actionRefresh, actionWatch, actionAppend} {
		result := <-caller.send(brokers[0].Address(), proxyRequest{Action: action, Delta: []byte("{}")})
		if result.Error != errUnknownEntry.Error() {
			t.Errorf("%s: got %+v", action, result)
		}
	}
	if got := update(t, brokers[0], 1, nil); got != want {
		t.Errorf("the original has changed to %+v", got)
	}
}
