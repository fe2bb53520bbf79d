package delaylink

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
)

// echo returns a connection from the client's end to a server that sends everything back.
func echo(t *testing.T, link *Link) net.Conn {
	t.Helper()
	listener, err := link.Server.Listen()
	testutil.Must(t, err)
	defer listener.Close()
	client, err := link.Client.Dial(t.Context(), "tcp", listener.Addr().String())
	testutil.Must(t, err)
	t.Cleanup(func() { client.Close() })
	testutil.Must(t, client.SetDeadline(time.Now().Add(time.Minute)))
	server, err := listener.Accept()
	testutil.Must(t, err)
	t.Cleanup(func() { server.Close() })
	go io.Copy(server, server) // the client notices a failure
	return client
}

func TestRoundTripTakesTheDelay(t *testing.T) {
	t.Parallel()
	link := ForTest(t, 0)
	conn := echo(t, link)
	// Load only adds time, so one round trip near the delay shows that it is not applied twice.
	// The delay grows until the load is small beside it.
	for roundTrip := 40 * time.Millisecond; ; roundTrip = min(2*roundTrip, maxRoundTrip) {
		testutil.Must(t, link.SetRoundTrip(roundTrip))
		begin := time.Now()
		_, err := conn.Write([]byte{1})
		testutil.Must(t, err)
		_, err = conn.Read(make([]byte, 1))
		testutil.Must(t, err)
		took := time.Since(begin)
		if took < roundTrip {
			t.Fatalf("a round trip took %v, want at least %v", took, roundTrip)
		}
		if took < roundTrip*3/2 {
			return
		}
	}
}

func TestBytesArriveUnchanged(t *testing.T) {
	t.Parallel()
	conn := echo(t, ForTest(t, 2*time.Millisecond))
	sent := make([]byte, 20*chunkBytes)
	for i := 0; i < len(sent); i += 4 {
		binary.BigEndian.PutUint32(sent[i:], uint32(i))
	}
	go conn.Write(sent) // the read notices a failure
	received := make([]byte, len(sent))
	_, err := io.ReadFull(conn, received)
	testutil.Must(t, err)
	if !bytes.Equal(received, sent) {
		t.Error("the bytes have changed")
	}
}

func TestEndsHaveTheirOwnNamespaces(t *testing.T) {
	t.Parallel()
	link := ForTest(t, 0)
	const setting = "/proc/sys/net/ipv4/tcp_keepalive_time"
	testutil.Must(t, link.Server.SetTCP("keepalive_time", "1234"))
	testutil.Must(t, link.Client.SetTCP("keepalive_time", "4321"))
	for end, want := range map[*End]string{link.Server: "1234\n", link.Client: "4321\n"} {
		got, err := end.Command(t.Context(), "cat", setting).CombinedOutput()
		if err != nil || string(got) != want {
			t.Errorf("a command at %v read %q, %v; want %q", end.Addr, got, err, want)
		}
	}
	own, err := os.ReadFile(setting)
	if err != nil || string(own) == "1234\n" || string(own) == "4321\n" {
		t.Errorf("the test's own namespace has %q, %v", own, err)
	}
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	if _, err := New(-time.Second); err == nil || !strings.Contains(err.Error(), "allowed is") {
		t.Errorf("a negative round trip: %v", err)
	}
	link := ForTest(t, 0)
	if _, err := link.Client.Dial(t.Context(), "tcp", "localhost:1"); err == nil || errors.Is(err, unix.ECONNREFUSED) {
		t.Errorf("a host name: %v", err)
	}
	if err := link.Client.Do(func() error { runtime.Goexit(); return nil }); err == nil {
		t.Error("a function that did not return counts as a success")
	}
	testutil.Must(t, link.Close())
	if err := link.Client.Do(func() error { return nil }); err == nil {
		t.Error("a closed link still runs functions")
	}
}
