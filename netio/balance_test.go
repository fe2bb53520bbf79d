package netio

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"kaas/internal/bufpool"
	"kaas/internal/testkit/testutil"
)

// Each client opens an idle and then a busy connection before any load begins, which puts all busy
// ones on every second loop.
func TestBusyConnectionsSpreadOverTheLoops(t *testing.T) {
	for _, c := range []struct{ loops, clients int }{{2, 6}, {16, 16}} {
		t.Run(fmt.Sprint(c.loops, " loops"), func(t *testing.T) {
			h := &testHandler{frame: func(c *Conn, frame *bufpool.Buf) error {
				frame.B[0] = byte(c.loop.number)
				return echo(c, frame)
			}}
			server, addr := startServer(t, h, func(config *Config) { config.NumNetworkThreads = c.loops })
			var busy []net.Conn
			for range c.clients {
				dial(t, addr)
				busy = append(busy, dial(t, addr))
			}
			testutil.Await(t, "all are open", func() bool { return server.Stats().Accepted == int64(2*c.clients) })
			// mostOnALoop gives all busy connections the same load.
			mostOnALoop := func() int {
				requests := bytes.Repeat(frameOf([]byte{0}), 100)
				for _, conn := range busy {
					send(t, conn, requests)
				}
				counts := make([]int, c.loops)
				for _, conn := range busy {
					bePatient(t, conn)
					_, err := io.ReadFull(conn, requests)
					testutil.Must(t, err)
					counts[requests[len(requests)-1]]++
				}
				return slices.Max(counts)
			}
			even := c.clients / c.loops
			if most := mostOnALoop(); most != 2*even {
				t.Fatalf("at first a loop has %d busy connections, want %d", most, 2*even)
			}
			testutil.Await(t, "the loops are even", func() bool { return mostOnALoop() == even })
		})
	}
}

func TestPlanOfMoves(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name          string
		conns, others []int64 // the loads of loop 0's connections, and of the other loops
		want          []int64 // of all loops afterwards
	}{
		{"half of six", []int64{10, 10, 10, 10, 10, 10}, []int64{0}, []int64{30, 30}},
		{"one to each", []int64{10, 10, 10}, []int64{0, 40, 0}, []int64{10, 10, 40, 10}},
		{"a lone one stays", []int64{90}, []int64{0}, []int64{90, 0}},
		{"two against one stay", []int64{11, 11}, []int64{9}, []int64{22, 9}},
		{"the light ones leave a heavy one", []int64{5, 90, 5}, []int64{0}, []int64{90, 10}},
	} {
		loads, now := newLoopLoads(1+len(c.others)), time.Now()
		var conns []*Conn
		var sum int64
		for _, load := range c.conns {
			conns = append(conns, &Conn{load: connLoad{perSecond: load}})
			sum += load
		}
		got := append([]int64{sum}, c.others...)
		for index, load := range got {
			loads.publish(index, load, now)
		}
		for _, m := range loads.plan(0, conns) {
			got[0] -= m.conn.load.perSecond
			got[m.to] += m.conn.load.perSecond
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the loads become %v, want %v", c.name, got, c.want)
		}
	}
}

func TestLoopThatStopsPublishingIsIdle(t *testing.T) {
	t.Parallel()
	loads, now := newLoopLoads(2), time.Now()
	loads.publish(1, 40, now)
	if lightest := loads.publish(0, 50, now.Add(netWeighInterval)); lightest != 40 {
		t.Errorf("the lightest is %d, want 40", lightest)
	}
	if lightest := loads.publish(0, 50, now.Add(3*netWeighInterval)); lightest != 0 {
		t.Errorf("the lightest is %d, want 0", lightest)
	}
}

// keepMoving moves the connection from loop to loop until it closes or the server stops.
func keepMoving(t *testing.T, c *Conn) {
	for s := c.server; c.closing.Load() == nil; {
		to := s.loops[(c.loop.number+1)%len(s.loops)]
		if err := s.move(c, c.loop, to); err != nil {
			t.Errorf("move: %v", err)
			return
		}
	}
}

func TestConnectionWithAnOpenRequestStays(t *testing.T) {
	t.Parallel()
	slots := make(chan *Slot, 1)
	var framesOnLoop [2]atomic.Int32
	h := &testHandler{frame: func(c *Conn, frame *bufpool.Buf) error {
		if framesOnLoop[c.loop.number].Add(1) == 1 && c.sequence == 0 {
			frame.Release()
			slots <- c.Reserve()
			return nil
		}
		return echo(c, frame)
	}}
	server, addr := startServer(t, h, func(c *Config) { c.NumNetworkThreads = 2 })
	client := dial(t, addr)
	send(t, client, frameOf([]byte("long")))
	slot := <-slots
	c, from, to := slot.conn, server.loops[0], server.loops[1]
	testutil.Must(t, server.move(c, from, to))
	send(t, client, frameOf([]byte("behind")))
	testutil.Await(t, "the connection is read again", func() bool { return framesOnLoop[0].Load() == 2 })
	slot.Bytes(reply([]byte("long")))
	slot.Done()
	receiveFrame(t, client)
	receiveFrame(t, client)

	// A frame that has begun to arrive moves with it.
	frame := frameOf(randomBytes(testutil.Rand(t), 100_000))
	send(t, client, frame[:40_000])
	testutil.Await(t, "the first part is read", func() bool { return server.Stats().ReceivedBytes > 30_000 })
	testutil.Must(t, server.move(c, from, to))
	send(t, client, frame[40_000:])
	if !bytes.Equal(receiveFrame(t, client), frame[4:]) || framesOnLoop[1].Load() != 1 {
		t.Errorf("the new loop has served %d frames, or the reply differs", framesOnLoop[1].Load())
	}
}
