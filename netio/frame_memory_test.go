package netio

import (
	"bytes"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"kaas/internal/budget"
	"kaas/internal/bufpool"
	"kaas/internal/testkit/testutil"
)

// startWithMemory starts a server whose shares must be empty once it has closed.
func startWithMemory(t *testing.T, h Handler, m budget.Budget, change func(*Config)) (*Server, string) {
	t.Helper()
	t.Cleanup(func() {
		for _, share := range []*budget.Share{m.Requests, m.Connections, m.Sockets} {
			if u := share.Usage(); u.UsedBytes != 0 || u.Waiting != 0 {
				t.Errorf("after the end: %+v", u)
			}
		}
	})
	return startServer(t, h, func(c *Config) {
		c.Memory = &m
		c.NumNetworkThreads = 2
		if change != nil {
			change(c)
		}
	})
}

func requestMemory(bytes int64) budget.Budget {
	return budget.Budget{Requests: budget.NewShare("requests", bytes)}
}

func quickReviews(c *Config) { c.reviewInterval = 5 * time.Millisecond }

func noReviews(c *Config) { c.reviewInterval = time.Hour }

// beginFrames opens connections that each send the first 20,000 bytes of a frame.
func beginFrames(t *testing.T, addr string, count int, frame []byte) (conns []net.Conn) {
	for range count {
		c := dial(t, addr)
		send(t, c, frame[:20_000])
		conns = append(conns, c)
	}
	return conns
}

func awaitWaiting(t *testing.T, share *budget.Share, n int64) {
	t.Helper()
	testutil.Await(t, itoa(int(n))+" to wait", func() bool { return share.Usage().Waiting == n })
}

func expectEchoOf(t *testing.T, c net.Conn, payload []byte) {
	t.Helper()
	send(t, c, frameOf(payload))
	if !bytes.Equal(receiveFrame(t, c), payload) {
		t.Errorf("a frame of %d bytes came back changed", len(payload))
	}
}

func TestOverTLSWithLittleMemory(t *testing.T) {
	t.Parallel()
	runEach(t, TestCrowdWaitsAndOthersPass, TestPipelinedFramesInLittleMemory, TestUnreadResponsesFitTheSocketsShare)
}

func TestCrowdWaitsAndOthersPass(t *testing.T) {
	t.Parallel()
	const limit, crowd = 8 << 20, 20
	m := requestMemory(limit)
	h := &testHandler{frame: func(c *Conn, frame *bufpool.Buf) error {
		if used := m.Requests.UsedBytes(); used > limit {
			t.Errorf("%d bytes are used", used)
		}
		return echo(c, frame)
	}}
	_, addr := startWithMemory(t, h, m, noReviews)
	payload := randomBytes(testutil.Rand(t), 600_000)
	frame := frameOf(payload)
	slow := beginFrames(t, addr, crowd, frame)
	testutil.Await(t, "the crowd to wait", func() bool { return m.Requests.Usage().Waiting >= crowd-6 })
	bystander := dial(t, addr)
	for _, size := range []int{50, 16_000, 200_000} {
		expectEchoOf(t, bystander, payload[:size])
	}
	var group sync.WaitGroup
	for _, c := range slow {
		group.Go(func() {
			send(t, c, frame[20_000:])
			if !bytes.Equal(receiveFrame(t, c), payload) {
				t.Error("a frame that waited came back changed")
			}
		})
	}
	group.Wait()
	testutil.Await(t, "the memory to return", func() bool { return m.Requests.UsedBytes() == 0 })
}

func TestPipelinedFramesInLittleMemory(t *testing.T) {
	t.Parallel()
	h := &testHandler{frame: func(c *Conn, frame *bufpool.Buf) error {
		s := c.Reserve()
		go func() {
			s.Bytes(reply(frame.B))
			frame.Release()
			s.Done()
		}()
		return nil
	}}
	m := budget.New(32 << 20)
	m.Connections.Cap(160 << 10)
	_, addr := startWithMemory(t, h, m, func(c *Config) {
		noReviews(c) // so that a lost grant hangs
		c.QueuedMaxRequestBytes = 1 << 20
	})
	if got := m.Requests.LimitBytes(); got != 1<<20 {
		t.Errorf("the share has %d bytes, in spite of queued.max.request.bytes", got)
	}
	random := testutil.Rand(t)
	var conns []net.Conn
	for range 6 {
		conns = append(conns, dial(t, addr))
	}
	var group sync.WaitGroup
	for _, c := range conns {
		var stream []byte
		for i := range 60 {
			size := random.IntN(1 << random.IntN(19))
			if i == 30 {
				size = largeFrameBytes + 1
			}
			stream = append(stream, frameOf(randomBytes(random, size))...)
		}
		group.Go(func() { send(t, c, stream) })
		group.Go(func() {
			got := make([]byte, len(stream))
			if _, err := io.ReadFull(c, got); err != nil || !bytes.Equal(got, stream) {
				t.Errorf("the frames came back changed: %v", err)
			}
		})
	}
	group.Wait()
}

func TestStalledFramesLoseTheirMemory(t *testing.T) {
	t.Parallel()
	m := requestMemory(4 << 20)
	closed := make(chan error, 8)
	h := &testHandler{close: func(_ *Conn, err error) { closed <- err }}
	_, addr := startWithMemory(t, h, m, quickReviews)
	beginFrames(t, addr, cap(closed), frameOf(make([]byte, 1<<20)))
	if err := <-closed; !errors.Is(err, errSlowFrame) {
		t.Errorf("closed with %v", err)
	}
	awaitWaiting(t, m.Requests, 0)
	if got := m.Requests.Usage().Evictions; got == 0 || got == int64(cap(closed)) {
		t.Errorf("%d evictions; only those were due that kept others waiting", got)
	}
}

func TestOrderOfGrants(t *testing.T) {
	t.Parallel()
	m := newFrameMemory(budget.NewShare("requests", 120<<20))
	ask := func(kind, count int, mib int64) (conns []*Conn) {
		for range count {
			c := &Conn{claim: frameClaim{bytes: mib << 20}}
			c.scheduled.Store(true)                              // there is no loop
			m.lanes[kind].lastJoined = time.Now().Add(time.Hour) // nobody is late
			m.enqueue(c, kind)
			conns = append(conns, c)
		}
		return conns
	}
	expect := func(what string, want int, conns ...*Conn) {
		t.Helper()
		got := 0
		for _, c := range conns {
			if c.claim.granted.Load() {
				got++
			}
		}
		if got != want {
			t.Fatalf("%s: %d have memory, want %d", what, got, want)
		}
	}
	large := &m.lanes[laneLarge]
	crowd := ask(laneLarge, 300, 1)
	expect("the crowd", 90, crowd...)
	silent := ask(laneHugeSilent, 1, 100)
	large.Release(2 << 20)
	expect("the oldest and the newest", 2, crowd[90], crowd[299])
	huge := ask(laneHuge, 2, 100)
	large.Release(69 << 20)
	expect("the crowd, while a huge frame waits", 92, crowd...)
	large.Release(1 << 20)
	expect("huge frames", 1, huge...)
	large.Release(20 << 20)
	expect("the crowd, beside a huge frame", 112, crowd...)
	expect("a prompt client", 1, ask(lanePrompt, 1, 1)...)
	expect("a silent client", 0, silent...)
	late := &Conn{claim: frameClaim{bytes: 1 << 20}}
	late.scheduled.Store(true)
	large.lastJoined = time.Time{}
	m.enqueue(late, laneLarge)
	expect("a client that comes after the crowd", 1, late)
}

func TestFramePace(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name                         string
		frame, first, piece, reviews int // a piece comes every so many reviews
		completes                    bool
	}{
		{"10 KB/s", 1e6, 0, 5_000, 1, true},
		{"bursts every 8 s", 1e6, 0, 100_000, 16, true},
		{"100 MB at 1 MB/s", 100e6, 0, 500_000, 1, true},
		{"a trickle", 1e6, 0, 500, 1, false},
		{"a trickle after a quick start", 1e6, 999_000, 1, 1, false},
		{"a small trickle", 16_000, 0, 100, 1, false},
	} {
		var pace framePace
		arrived := c.first
		for review := 1; arrived < c.frame && pace.keepsUp(arrived, c.frame); review++ {
			if review%c.reviews == 0 {
				arrived += c.piece
			}
		}
		if completes := arrived >= c.frame; completes != c.completes {
			t.Errorf("%s: completes is %v", c.name, completes)
		}
	}
}

func TestWaitingIsNotIdleAndItsEndIsNoticed(t *testing.T) {
	t.Parallel()
	m := requestMemory(4 << 20)
	closed := make(chan error, 3)
	h := &testHandler{frame: echo, close: func(_ *Conn, err error) { closed <- err }}
	server, addr := startWithMemory(t, h, m, func(c *Config) {
		c.reviewInterval = 100 * time.Millisecond
		idleForAnHour(c)
	})
	huge := &server.frames.lanes[laneHuge]
	huge.take(3 << 20)
	frame := frameOf(make([]byte, 3<<20))
	conns := beginFrames(t, addr, 2, frame)
	awaitWaiting(t, m.Requests, 2)
	conns[0].Close()
	if err := <-closed; !errors.Is(err, io.EOF) {
		t.Errorf("closed with %v", err)
	}
	idle := dial(t, addr)
	if err := awaitExpiry(t, server, closed); !errors.Is(err, errIdle) {
		t.Errorf("closed with %v", err)
	}
	expectClosed(t, idle)
	huge.Release(3 << 20)
	send(t, conns[1], frame[20_000:])
	receiveFrame(t, conns[1])
}

func TestFrameAboveTheShareIsRefused(t *testing.T) {
	t.Parallel()
	if got := newFrameMemory(budget.New(1 << 30).Requests).largestFrameBytes; got < defaultMaxRequestBytes {
		t.Errorf("1 GiB allows requests of only %d bytes", got)
	}
	closed := make(chan error, 1)
	h := &testHandler{frame: echo, close: func(_ *Conn, err error) { closed <- err }}
	_, addr := startWithMemory(t, h, requestMemory(3_000_000), nil)
	c := dial(t, addr)
	expectEchoOf(t, c, make([]byte, 2_500_000))
	notProduce := bytes.Repeat([]byte{1}, 2_500_001)
	send(t, c, frameOf(notProduce)[:4+netFrameHeadBytes])
	expectClosed(t, c)
	c.Close()
	if err := <-closed; !strings.Contains(err.Error(), "memory limit allows 2500000") {
		t.Errorf("closed with %v", err)
	}
}

func TestHoldAndPostedCalls(t *testing.T) {
	t.Parallel()
	var slots []*Slot
	c, _ := memoryConn(&testHandler{frame: func(c *Conn, frame *bufpool.Buf) error {
		frame.Release()
		slots = append(slots, c.Reserve())
		c.Hold()
		return nil
	}}, 100)
	calls := 0
	expect := func(wantFrames, wantCalls int) {
		t.Helper()
		c.turn()
		if len(slots) != wantFrames || calls != wantCalls {
			t.Fatalf("%d frames and %d calls, want %d and %d", len(slots), calls, wantFrames, wantCalls)
		}
	}
	feed(c, bytes.Repeat(frameOf([]byte("x")), 3), false)
	expect(1, 0)
	c.Unhold()
	expect(2, 0)
	slots[1].WhenFirst(func() { calls++ })
	expect(2, 0)
	slots[0].Drop()
	expect(2, 1)
	c.Post(func() { calls++ })
	c.shut(nil)
	expect(2, 2)
	late := make(chan struct{})
	c.Post(func() { close(late) })
	<-late
}

func TestSmallFramesPassLargerOnesThatHaveArrived(t *testing.T) {
	t.Parallel()
	const crowd = 20
	kept := make(chan *bufpool.Buf, crowd)
	h := &testHandler{frame: func(c *Conn, frame *bufpool.Buf) error {
		if len(frame.B) <= smallFrameBytes {
			return echo(c, frame)
		}
		kept <- frame
		return nil
	}}
	m := requestMemory(1 << 20)
	s, addr := startWithMemory(t, h, m, quickReviews)
	for range crowd {
		send(t, dial(t, addr), frameOf(make([]byte, smallFrameBytes+100)))
	}
	testutil.Await(t, "the crowd to wait", func() bool {
		return len(kept)+int(s.frames.waiting.Load()) == crowd &&
			s.frames.lanes[arrivedLane(smallFrameBytes+100)].heldBytes.Load() > 0
	})
	expectEchoOf(t, dial(t, addr), make([]byte, 16_000))
	for range crowd {
		(<-kept).Release()
	}
}
