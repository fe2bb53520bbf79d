package broker

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec"
	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
	"kaas/netio"
)

func awaitEmptyShares(t *testing.T, shares ...*budget.Share) {
	t.Helper()
	testutil.Eventually(t, func() error {
		for _, share := range shares {
			if usage := share.Usage(); usage.UsedBytes != 0 || usage.Waiting != 0 {
				return fmt.Errorf("not empty: %+v", usage)
			}
		}
		return nil
	})
}

// crowdedBroker has memory to build one Metadata response for its topic "wide" at a time, and socket
// buffers that are much smaller than that response.
type crowdedBroker struct {
	*Broker
	t       *testing.T
	address string
	share   *budget.Share
}

const crowdedPartitions = 10_000

func newCrowdedBroker(t *testing.T, shareBytes int64, patience time.Duration,
	changes ...func(*Broker)) *crowdedBroker {
	b := newImageBroker(t, topicOf("wide", 1, crowdedPartitions), topicOf("narrow", 2, 1))
	b.memory.Responses = budget.NewShare("responses", shareBytes)
	b.dispatch.answers = b.newAnswerBudget()
	b.dispatch.readers.patience = patience
	for _, change := range changes {
		change(b)
	}
	server, err := netio.Start(netio.Config{
		Listeners: []netio.Listener{{Name: "PLAINTEXT", Network: "tcp", Address: "127.0.0.1:0"}},
		Handler:   b, NumNetworkThreads: testEventLoops(), SocketSendBufferBytes: 8 << 10,
	})
	if err != nil {
		t.Fatal(err)
	}
	closeAtEnd(t, server)
	t.Cleanup(func() { awaitEmptyShares(t, b.memory.Responses) })
	return &crowdedBroker{b, t, server.Addrs()["PLAINTEXT"].String(), b.memory.Responses}
}

// ask sends requests for the wide topic. The other name makes responses differ.
func (b *crowdedBroker) ask(other string, count int32) *rawConn {
	c := dialRaw(b.t, b.address)
	for id := range count {
		c.send(metadataRequest(9, "wide", other), id)
	}
	return c
}

func receiveWideMetadata(c *rawConn, id int32) {
	response := c.receive(metadataRequest(9), id).(*kmsg.MetadataResponse)
	if got := len(response.Topics[0].Partitions); got != crowdedPartitions {
		c.t.Errorf("%d partitions", got)
	}
}

func (b *crowdedBroker) awaitQueue() {
	testutil.Await(b.t, "requests wait", func() bool { return b.share.Usage().Waiting > 0 })
}

func TestLargeRequestsWaitAndSmallOnesGoOn(t *testing.T) {
	t.Parallel()
	b := newCrowdedBroker(t, 2<<20, time.Hour)
	var crowd []*rawConn
	for i := range 12 {
		crowd = append(crowd, b.ask(fmt.Sprint(i), 3))
	}
	b.awaitQueue()
	small := dialRaw(t, b.address)
	for id := range int32(8) {
		small.send(metadataRequest(9, "narrow"), id)
	}
	for id := range int32(8) {
		small.receive(metadataRequest(9), id)
	}
	if used := b.share.UsedBytes(); used > 2*b.share.LimitBytes() {
		t.Errorf("%d bytes are in use", used)
	}
	var readers sync.WaitGroup
	for _, c := range crowd {
		readers.Go(func() {
			for id := range int32(3) {
				receiveWideMetadata(c, id)
			}
		})
	}
	readers.Wait()
}

func TestEqualUnreadResponsesShareTheirMemory(t *testing.T) {
	t.Parallel()
	b := newCrowdedBroker(t, 4<<20, time.Hour)
	var crowd []*rawConn
	for range 20 {
		crowd = append(crowd, b.ask("same", 1))
	}
	for i := range crowd {
		receiveWideMetadata(crowd[len(crowd)-1-i], 0)
	}
}

func TestPeersThatDoNotReadAreClosedForThoseThatWait(t *testing.T) {
	t.Parallel()
	b := newCrowdedBroker(t, 1<<20, 500*time.Millisecond)
	for i := range 40 {
		b.ask(fmt.Sprint(i), 1)
	}
	testutil.Await(t, "the crowd waits", func() bool { return b.share.Usage().Waits >= 39 })
	receiveWideMetadata(b.ask("reads", 1), 0)
	if closed := b.share.Usage().Evictions; closed == 0 || closed > 15 {
		t.Errorf("a client that reads was served after %d of 40 others were closed", closed)
	}
}

// narrowReceiveWindow makes each read of a few KiB visible to the sender. It must precede the
// handshake, which otherwise offers 64 KiB: TCP then shows nothing until those are read.
func narrowReceiveWindow(_, _ string, socket syscall.RawConn) error {
	var err error
	controlErr := socket.Control(func(fd uintptr) {
		err = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 4<<10)
	})
	return errors.Join(controlErr, err)
}

func TestSlowReaderIsNotClosed(t *testing.T) {
	t.Parallel()
	const patience = time.Second
	testutil.Eventually(t, func() error {
		b := newCrowdedBroker(t, 600<<10, patience)
		slow := dialRawWith(t, &net.Dialer{Control: narrowReceiveWindow}, b.address)
		slow.send(metadataRequest(9, "wide"), 0)
		var left int32
		testutil.Must(t, binary.Read(slow, binary.BigEndian, &left))
		waits := b.share.Usage().Waits
		previous := time.Now()
		next := b.ask("next", 1)
		testutil.Await(t, "a request waits", func() bool { return b.share.Usage().Waits > waits })
		pace := time.NewTicker(patience / 10)
		defer pace.Stop()
		var longestPause time.Duration // from the start of one read to the end of the next
		for step := left/25 + 1; left > 0; left -= step {
			<-pace.C
			began := time.Now()
			_, err := io.CopyN(io.Discard, slow, int64(min(step, left)))
			longestPause = max(longestPause, time.Since(previous))
			previous = began
			if err != nil && longestPause >= patience/2 { // a stall may have earned the close
				return fmt.Errorf("after a pause of %v: %w", longestPause, err)
			}
			testutil.Must(t, err)
		}
		receiveWideMetadata(next, 0)
		return nil
	})
}

func TestResponsesBehindALongRequestLeaveMemoryToOthers(t *testing.T) {
	t.Parallel()
	parked := make(chan *codec.Request, 1)
	b := newCrowdedBroker(t, 8<<20, time.Hour, func(b *Broker) {
		b.registry.Load().Lookup(fetchKey).Handle = func(r *codec.Request) { // this broker has no logs
			r.Order.End()
			parked <- r
		}
	})
	long := &kmsg.FetchRequest{Version: 4}
	c := dialRaw(t, b.address)
	c.send(long, 100)
	for id := range int32(8) {
		c.send(metadataRequest(9, "wide"), id)
	}
	testutil.Await(t, "the connection is held", func() bool { return b.dispatch.readers.waiting.Load() == 1 })
	if used := b.share.UsedBytes(); used > b.share.LimitBytes()/4 {
		t.Errorf("%d bytes wait behind one request", used)
	}
	receiveWideMetadata(b.ask("other", 1), 0)
	(<-parked).Respond(long.ResponseKind())
	c.receive(long, 100)
	for id := range int32(8) {
		receiveWideMetadata(c, id)
	}
}
