//go:build linux

package cli

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/kaastest"
)

// gateway forwards connections to a broker. It ends the next toDrop ones without an answer, as a
// proxy does while its backend is down.
type gateway struct {
	net.Listener
	toDrop  atomic.Int32
	clients sync.Map
}

// cut ends the open connections, and drops that many new ones.
func (g *gateway) cut(drops int32) {
	g.toDrop.Store(drops)
	for client := range g.clients.Range {
		client.(net.Conn).Close()
	}
}

func (g *gateway) serve(t *testing.T, backend string) {
	var running sync.WaitGroup
	running.Go(func() {
		for {
			conn, err := g.Accept()
			if err != nil {
				return
			}
			running.Go(func() { g.forward(t, conn.(*net.TCPConn), backend) })
		}
	})
	t.Cleanup(func() {
		g.Close()
		running.Wait()
	})
}

func (g *gateway) forward(t *testing.T, client *net.TCPConn, backend string) {
	defer client.Close()
	if g.toDrop.Add(-1) >= 0 {
		client.CloseWrite() // Close would reset a connection with unread bytes
		io.Copy(io.Discard, client)
		return
	}
	broker, err := net.Dial("tcp", backend)
	if err != nil {
		t.Error(err)
		return
	}
	defer broker.Close()
	g.clients.Store(client, nil)
	go io.Copy(client, broker)
	io.Copy(broker, client)
}

func TestCommandOutlastsAGatewayWithoutItsBroker(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Must(t, err)
	address := listener.Addr().String()
	broker := kaastest.Start(t, kaastest.WithConfig("advertised.listeners", "PLAINTEXT://"+address))
	g := &gateway{Listener: listener}
	g.serve(t, broker.Address())

	options := Options{Bootstrap: address, Timeout: time.Minute, Out: io.Discard, Err: io.Discard}
	testutil.Must(t, Run(t.Context(), options, func(ctx context.Context, s *Session) error {
		g.cut(3)
		return s.CreateTopics(ctx, []string{"orders"}, TopicSpec{Partitions: 1, Replicas: 1})
	}))
	if left := g.toDrop.Load(); left > 0 {
		t.Errorf("the command has not met %d of the dropped connections", left)
	}
}
