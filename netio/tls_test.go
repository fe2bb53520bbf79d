package netio

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"math"
	"math/big"
	"net"
	"os"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/budget"
	"kaas/internal/bufpool"
	"kaas/internal/testkit/testutil"
)

// testCertificate is self-signed, and serves as the server's, the client's and the CA's.
var testCertificate = sync.OnceValues(func() (tls.Certificate, *x509.CertPool) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		panic(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"kaas.test"}, NotAfter: time.Now().Add(24 * time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		panic(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		panic(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(leaf)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, pool
})

func serverTLS() *tls.Config {
	certificate, pool := testCertificate()
	return &tls.Config{Certificates: []tls.Certificate{certificate}, ClientCAs: pool, ClientAuth: tls.VerifyClientCertIfGiven}
}

func clientTLS() *tls.Config {
	_, pool := testCertificate()
	return &tls.Config{RootCAs: pool, ServerName: "kaas.test"}
}

func withTLS(c *Config) { c.Listeners[0].TLS = serverTLS() }

// overTLS says whether startServer and dial use TLS.
func overTLS(t testing.TB) bool { return strings.HasPrefix(t.Name(), "TestOverTLS") }

func connect(t testing.TB, addr string) (net.Conn, error) {
	if overTLS(t) {
		return tls.Dial("tcp", addr, clientTLS())
	}
	return net.Dial("tcp", addr)
}

func tcpOf(c net.Conn) *net.TCPConn {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	return c.(*net.TCPConn)
}

// closeWrite sends a FIN, or over TLS only close_notify.
func closeWrite(c net.Conn) error { return c.(interface{ CloseWrite() error }).CloseWrite() }

func expectEcho(t testing.TB, c net.Conn) {
	t.Helper()
	send(t, c, frameOf([]byte("ping")))
	if got := string(receiveFrame(t, c)); got != "ping" {
		t.Fatalf("got %q", got)
	}
}

// A TLS connection behaves like a plaintext one.
func TestOverTLS(t *testing.T) {
	t.Parallel()
	runEach(t,
		TestFramesSplitAtEveryByte, TestFramesOfEverySize, TestRepliesLeaveInRequestOrder, TestCompletionFromManyGoroutines,
		TestCloseLetsRepliesArrive, TestCloseInOnOpen, TestStopAcceptingDrainClose,
		TestHalfClosedPeerGetsItsReplies, TestHalfClosedPeerAndTheRestOfItsBytes,
		TestHalfClosedPeerIsNotKept, TestCloseWithHalfClosedPeers, TestGarbageBehindAnOpenRequest,
		TestArrivedRequestsOutliveTheirPeer, TestDrainFinishesEndedPeers,
		TestMute, TestIdleConnectionsAreClosed, TestBacklogPausesReading,
		TestPartialWritesOfMixedReplies, TestFileShorterThanPromisedClosesTheConnection, TestPeerResetsInEveryState,
		TestCloseConnAfterTheRepliesBefore, TestPeerThatNeverReads, TestEvictedReplyOfAConnectionThatEnds,
	)
}

func TestOverTLSWithFloods(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	runEach(t, TestEverythingAtOnce, TestEverythingWhileConnectionsMove, TestLargeFramesShareMemory, TestPauseAndResumeUnderFlood,
		TestLargeFramesWaitForMemory, TestHeldFramesKeepTheirBytes, TestHalfClosedPeerGetsALargeReply)
}

func runEach(t *testing.T, tests ...func(*testing.T)) {
	for _, test := range tests {
		name := runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name()
		name = strings.TrimPrefix(name, "kaas/netio.Test")
		t.Run(name, test)
	}
}

// shapedConn lets a test decide how the client's ciphertext is written.
type shapedConn struct {
	net.Conn
	write func([]byte) (int, error) // nil: unchanged
}

func (c *shapedConn) Write(p []byte) (int, error) {
	if c.write == nil {
		return c.Conn.Write(p)
	}
	return c.write(p)
}

// The handshake reads the first request, so no event of the socket announces it.
func TestRequestInTheLastSegmentOfTheHandshake(t *testing.T) {
	t.Parallel()
	states := make(chan *tls.ConnectionState, 1)
	_, addr := startServer(t, &testHandler{frame: echo, open: func(c *Conn) { states <- c.TLS() }}, withTLS)
	raw := &shapedConn{Conn: dial(t, addr)}
	var held bytes.Buffer
	certificate, _ := testCertificate()
	config := clientTLS()
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		raw.write = held.Write
		return &certificate, nil
	}
	c := tls.Client(raw, config)
	send(t, c, frameOf([]byte("early")))
	send(t, raw.Conn, held.Bytes())
	if got := string(receiveFrame(t, c)); got != "early" {
		t.Errorf("got %q", got)
	}
	if state := <-states; !state.HandshakeComplete || len(state.VerifiedChains) != 1 {
		t.Errorf("OnOpen saw %+v", state)
	}
}

func TestRecordsInPiecesAndDamaged(t *testing.T) {
	t.Parallel()
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		closed := make(chan error, 1)
		_, addr := startServer(t, &testHandler{frame: echo, close: func(_ *Conn, err error) { closed <- err }}, withTLS)
		raw := &shapedConn{Conn: dial(t, addr)}
		raw.write = func(p []byte) (int, error) {
			for i := range p {
				send(t, raw.Conn, p[i:i+1])
			}
			return len(p), nil
		}
		config := clientTLS()
		config.MaxVersion = version
		c := tls.Client(raw, config)
		for range 20 {
			expectEcho(t, c)
		}
		raw.write = func(p []byte) (int, error) {
			p[len(p)-1]++
			return raw.Conn.Write(p)
		}
		send(t, c, frameOf([]byte("damaged")))
		if _, err := c.Read(make([]byte, 1)); err == nil || !strings.Contains(err.Error(), "bad record MAC") {
			t.Errorf("the client read %v", err)
		}
		if err := <-closed; !strings.Contains(err.Error(), "bad record MAC") {
			t.Errorf("closed with %v", err)
		}
	}
}

type failurePin struct{ failed, released atomic.Bool }

func (p *failurePin) Release()    { p.released.Store(true) }
func (p *failurePin) ReadFailed() { p.failed.Store(true) }

// TLS 1.3 faults in a copy, and TLS 1.2 inside the cipher.
func TestLostPagesCloseOnlyTheirTLSConnection(t *testing.T) {
	t.Parallel()
	file, _, mapping := testFile(t, 1<<20)
	if err := os.Truncate(file.Name(), 200<<10); err != nil {
		t.Fatal(err)
	}
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		pin, closed := &failurePin{}, make(chan error, 2)
		h := &testHandler{close: func(_ *Conn, err error) { closed <- err }, frame: func(c *Conn, frame *bufpool.Buf) error {
			if len(frame.B) > 0 {
				return echo(c, frame)
			}
			frame.Release()
			s := c.Reserve()
			s.Bytes(bufpool.Get(4))
			s.File(FileRange{FD: int(file.Fd()), Len: len(mapping), Mem: mapping, Pin: pin})
			s.Done()
			return nil
		}}
		_, addr := startServer(t, h, func(c *Config) { withTLS(c); c.NumNetworkThreads = 1 })
		config := clientTLS()
		config.MaxVersion = version
		c := tls.Client(dial(t, addr), config)
		send(t, c, frameOf(nil))
		expectClosed(t, c)
		if err := <-closed; !errors.Is(err, unix.EFAULT) || !pin.failed.Load() || !pin.released.Load() {
			t.Errorf("closed with %v; pin told %v, released %v", err, pin.failed.Load(), pin.released.Load())
		}
		expectEcho(t, tls.Client(dial(t, addr), config))
	}
}

func TestWrongProtocolIsLogged(t *testing.T) {
	t.Parallel()
	for want, secure := range map[string]bool{"plaintext to a TLS listener": true, "this listener is plaintext": false} {
		var log lockedBuffer
		_, addr := startServer(t, &testHandler{frame: echo}, func(c *Config) {
			c.Logger, c.MaxRequestBytes = slog.New(slog.NewTextHandler(&log, nil)), math.MaxInt32
			if secure {
				withTLS(c)
			}
		})
		began := time.Now()
		for range 10 {
			c := dial(t, addr)
			if secure {
				send(t, c, frameOf([]byte("ApiVersions")))
				expectClosed(t, c)
			} else if err := tls.Client(c, clientTLS()).Handshake(); err == nil || isTimeout(err) {
				t.Fatalf("a handshake with a plaintext listener: %v", err)
			}
		}
		if lines := strings.Count(log.String(), want); lines < 1 || lines > 1+int(time.Since(began).Seconds()) {
			t.Errorf("%d lines with %q in:\n%s", lines, want, log.String())
		}
	}
}

// stall opens a connection that sends nothing, part of a hello, or a whole hello and no more.
func stall(t testing.TB, addr string, kind int) {
	c := dial(t, addr)
	switch kind % 3 {
	case 1:
		send(t, c, []byte{0x16, 3, 1, 0x3f, 0, 1})
	case 2:
		raw := &shapedConn{Conn: c, write: func(p []byte) (int, error) {
			send(t, c, p)
			return 0, io.ErrClosedPipe
		}}
		if err := tls.Client(raw, clientTLS()).Handshake(); !errors.Is(err, io.ErrClosedPipe) {
			t.Fatal(err)
		}
	}
}

func TestStalledHandshakesMakeRoom(t *testing.T) {
	t.Parallel()
	const places = 20
	for name, limit := range map[string]func(*Config){
		"handshakes":      func(c *Config) { c.maxHandshakes = places },
		"max.connections": func(c *Config) { c.ConnectionLimits = atMost(places+1, Unlimited) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, addr := startServer(t, &testHandler{frame: echo}, func(c *Config) {
				withTLS(c)
				limit(c)
				c.handshakeTimeout = time.Hour
			})
			established := tls.Client(dial(t, addr), clientTLS())
			expectEcho(t, established)
			for i := range places + 10 {
				stall(t, addr, i)
			}
			expectEcho(t, tls.Client(dial(t, addr), clientTLS()))
			expectEcho(t, established)
			if stats := server.Stats(); stats.Connections > places+1 || stats.FailedHandshakes != 11 {
				t.Errorf("%+v", stats)
			}
			server.StopAccepting()
			if open := server.Stats().Connections; open != 2 {
				t.Errorf("%d connections are open after StopAccepting, want the 2 established ones", open)
			}
		})
	}
}

func TestHandshakeTimeout(t *testing.T) {
	t.Parallel()
	server, addr := startServer(t, &testHandler{}, func(c *Config) { withTLS(c); c.handshakeTimeout = 50 * time.Millisecond })
	for kind := range 3 {
		stall(t, addr, kind)
	}
	testutil.Await(t, "all have timed out", func() bool {
		stats := server.Stats()
		return stats.FailedHandshakes == 3 && stats.Connections == 0
	})
}

func TestOversizedHandshake(t *testing.T) {
	t.Parallel()
	var log lockedBuffer
	server, addr := startServer(t, &testHandler{frame: echo}, func(c *Config) {
		withTLS(c)
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
	})
	withChain := func(bytes int) *tls.Conn {
		certificate, _ := testCertificate()
		der := certificate.Certificate[0]
		certificate.Certificate = nil
		for range bytes / len(der) {
			certificate.Certificate = append(certificate.Certificate, der)
		}
		config := clientTLS()
		config.Certificates = []tls.Certificate{certificate}
		return tls.Client(dial(t, addr), config)
	}
	expectEcho(t, withChain(2*netHandshakeOwnBytes))
	expectClosed(t, withChain(netHandshakeBytes+10_000))
	testutil.Await(t, "the refusal is logged", func() bool { return strings.Contains(log.String(), "too large") })
	if held := server.handshakes.sharedBytes.Load(); held != 0 {
		t.Errorf("%d bytes are still counted", held)
	}
}

func TestServerNameIsCounted(t *testing.T) {
	t.Parallel()
	const nameBytes = 12_000
	m := budget.New(1 << 30)
	_, addr := startWithMemory(t, &testHandler{frame: echo}, m, withTLS)
	config := clientTLS()
	config.ServerName, config.InsecureSkipVerify = strings.Repeat("n", nameBytes), true
	expectEcho(t, tls.Client(dial(t, addr), config))
	testutil.Await(t, "the name is counted", func() bool {
		return m.Connections.UsedBytes() >= tlsConnectionBytes+nameBytes
	})
}
