package peer

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
)

var clusterKey, otherKey = bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{2}, 32)

func listen(t *testing.T, id int32, key []byte, address string) *Node {
	t.Helper()
	n, err := Listen(Options{Key: key, NodeID: id, Address: address, ListenerHost: "127.0.0.1", Logger: slog.New(slog.DiscardHandler)})
	testutil.Must(t, err)
	t.Cleanup(n.Close)
	return n
}

func echo(request []byte, respond func([]byte, error)) { respond(request, nil) }

type result struct {
	body string
	err  error
}

func send(from *Node, to string, body string) <-chan result {
	results := make(chan result, 1)
	from.Send(to, Enlist, []byte(body), func(response []byte, err error) { results <- result{string(response), err} })
	return results
}

func TestRequestsAndResponsesKeepTheirOrder(t *testing.T) {
	t.Parallel()
	a, b := listen(t, 1, clusterKey, ""), listen(t, 2, clusterKey, "")
	b.Handle(Enlist, echo)
	const calls = 5000
	results := make(chan result, calls)
	for i := range calls {
		a.Send(b.Address(), Enlist, []byte(strconv.Itoa(i)), func(response []byte, err error) { results <- result{string(response), err} })
	}
	for i := range calls {
		if got := <-results; got != (result{body: strconv.Itoa(i)}) {
			t.Fatalf("response %d is %v", i, got)
		}
	}
}

func TestSlowRequestHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	a, b := listen(t, 1, clusterKey, ""), listen(t, 2, clusterKey, "")
	b.Handle(Enlist, func(request []byte, respond func([]byte, error)) {
		if string(request) != "slow" {
			respond(request, nil)
		}
	})
	slow := send(a, b.Address(), "slow")
	if got := <-send(a, b.Address(), "quick"); got != (result{body: "quick"}) {
		t.Fatal(got)
	}
	a.Retain(func(string) bool { return false })
	if got := <-slow; !errors.Is(got.err, ErrClosed) {
		t.Fatalf("a request to a dropped peer: %v", got)
	}
}

func TestCallerWithoutTheKeyGetsNothing(t *testing.T) {
	t.Parallel()
	server := listen(t, 1, clusterKey, "")
	var handled atomic.Int32
	server.Handle(Enlist, func(request []byte, respond func([]byte, error)) { handled.Add(1); respond(request, nil) })
	foreign, err := newTLSConfig(otherKey)
	testutil.Must(t, err)
	foreign.InsecureSkipVerify = true // so that it is the server that refuses
	request := append(make([]byte, 4+headerBytes-1), byte(Enlist))
	for name, wrap := range map[string]func(net.Conn) net.Conn{
		"plaintext":      func(c net.Conn) net.Conn { return c },
		"no certificate": func(c net.Conn) net.Conn { return tls.Client(c, &tls.Config{InsecureSkipVerify: true}) },
		"another key":    func(c net.Conn) net.Conn { return tls.Client(c, foreign) },
	} {
		raw, err := net.Dial("tcp", server.Address())
		testutil.Must(t, err)
		conn := wrap(raw)
		_, _ = conn.Write(request) // it may be refused already
		if got, _ := io.ReadAll(conn); len(got) > 0 || handled.Load() > 0 {
			t.Errorf("%s: read %q, and %d requests were handled", name, got, handled.Load())
		}
		testutil.Must(t, raw.Close())
	}
	if got := <-send(listen(t, 2, otherKey, ""), server.Address(), "x"); got.err == nil || !strings.Contains(got.err.Error(), "certificate") {
		t.Errorf("a broker of another cluster: %v", got)
	}
	if got := <-send(listen(t, 2, clusterKey, ""), server.Address(), "x"); got.err != nil || handled.Load() != 1 {
		t.Errorf("a broker of this cluster: %v, %d handled", got, handled.Load())
	}
}

func TestReconnects(t *testing.T) {
	t.Parallel()
	a, b := listen(t, 1, clusterKey, ""), listen(t, 2, clusterKey, "127.0.24.1:0")
	if got := <-send(a, b.Address(), "x"); got.err == nil || !strings.Contains(got.err.Error(), "not served") {
		t.Fatalf("before Handle: %v", got)
	}
	b.Close()
	// The first request may still find the old connection.
	got := <-send(a, b.Address(), "x")
	if errors.Is(got.err, io.EOF) || errors.Is(got.err, syscall.ECONNRESET) || errors.Is(got.err, syscall.EPIPE) {
		got = <-send(a, b.Address(), "x")
	}
	if !errors.Is(got.err, syscall.ECONNREFUSED) {
		t.Fatalf("to a closed node: %v", got)
	}
	listen(t, 2, clusterKey, b.Address()).Handle(Enlist, echo)
	testutil.Eventually(t, func() error { return (<-send(a, b.Address(), "x")).err })
	a.Close()
	if got := <-send(a, b.Address(), "x"); !errors.Is(got.err, ErrClosed) {
		t.Fatalf("after Close: %v", got)
	}
}

// The second request is in the receiver's socket when the sender gives it up.
func TestFailedRequestIsNeverHandledAfterItsRetry(t *testing.T) {
	t.Parallel()
	a, b := listen(t, 1, clusterKey, ""), listen(t, 2, clusterKey, "")
	handled, resume := make(chan string, 8), make(chan struct{})
	b.Handle(Enlist, func(request []byte, respond func([]byte, error)) {
		if string(request) == "stuck" {
			handled <- "stuck"
			<-resume
		}
		handled <- string(request) + " ends"
		respond(nil, nil)
	})
	callerOfA := func() *caller {
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.callers[1]
	}
	send(a, b.Address(), "stuck")
	old := send(a, b.Address(), "old")
	<-handled
	first := callerOfA()
	a.Retain(func(string) bool { return false })
	<-old
	retry := send(a, b.Address(), "retry")
	testutil.Await(t, "the second connection", func() bool { return callerOfA() != first })
	close(resume)
	testutil.Must(t, (<-retry).err)
	b.Close()
	close(handled)
	var order []string
	for name := range handled {
		order = append(order, name)
	}
	if !slices.Equal(order, []string{"stuck ends", "retry ends"}) && !slices.Equal(order, []string{"stuck ends", "old ends", "retry ends"}) {
		t.Fatalf("handled in the order %q", order)
	}
}

func TestBounds(t *testing.T) {
	t.Parallel()
	a, b := listen(t, 1, clusterKey, ""), listen(t, 2, clusterKey, "")
	b.Handle(Enlist, func([]byte, func([]byte, error)) {})
	if got := <-send(a, b.Address(), strings.Repeat("x", limits.PeerMessageBytes+1)); !errors.Is(got.err, ErrTooLarge) {
		t.Errorf("a large request: %v", got.err)
	}
	if _, err := readFrame(bytes.NewReader(append(binary.BigEndian.AppendUint32(nil, 1<<31), make([]byte, headerBytes)...))); !errors.Is(err, ErrTooLarge) {
		t.Errorf("a large frame: %v", err)
	}
	for range peerCalls {
		send(a, b.Address(), "")
	}
	if got := <-send(a, b.Address(), ""); !errors.Is(got.err, ErrOverloaded) {
		t.Errorf("one request too many: %v", got)
	}
	impatient := listen(t, 3, clusterKey, "")
	impatient.timeout = 20 * time.Millisecond
	if got := <-send(impatient, b.Address(), ""); !errors.Is(got.err, ErrTimeout) {
		t.Errorf("an unanswered request: %v", got)
	}
}

func TestReachableAddress(t *testing.T) {
	t.Parallel()
	hostname, err := os.Hostname()
	testutil.Must(t, err)
	for _, c := range []struct{ bound, podIP, advertised, want string }{
		{"127.0.0.2", "10.0.0.1", "name", "127.0.0.2:9091"},
		{"0.0.0.0", "10.0.0.1", "name", "10.0.0.1:9091"},
		{"::", "fd00::1", "", "[fd00::1]:9091"},
		{"::", "", "name", "name:9091"},
		{"::", "", "", ""},
	} {
		got, err := reachableAddress(&net.TCPAddr{IP: net.ParseIP(c.bound), Port: 9091}, Options{PodIP: c.podIP, AdvertisedHost: c.advertised})
		if err != nil || got != cmp.Or(c.want, hostname+":9091") {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
}

func TestListenNamesWhatIsWrong(t *testing.T) {
	t.Parallel()
	taken := listen(t, 1, clusterKey, "").Address()
	if _, err := Listen(Options{Key: clusterKey, Address: taken}); err == nil || !strings.Contains(err.Error(), "peer.address") {
		t.Errorf("an address in use: %v", err)
	}
	if _, err := Listen(Options{Key: []byte("short")}); err == nil || !strings.Contains(err.Error(), "5 bytes") {
		t.Errorf("a short key: %v", err)
	}
}
