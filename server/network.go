package server

import (
	"context"
	"encoding/binary"
	"log/slog"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/bufpool"
	"kaas/internal/limits"
	"kaas/netio"
)

func (s *Server) startNetwork(context.Context) (err error) {
	if err := s.startTLS(); err != nil {
		return err
	}
	if value := os.Getenv("GOMAXPROCS"); value != "" && !userMaxProcs(value) {
		s.logger.Warn("ignoring GOMAXPROCS; set it to a positive integer or unset it", slog.String("value", value))
	}
	listeners := make([]netio.Listener, 0, len(s.config.Listeners))
	for _, l := range s.config.Listeners {
		address := net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))
		listener := netio.Listener{Name: l.Name, Network: "tcp", Address: address}
		if l.Encrypts() {
			listener.TLS = s.tls.all()[l.Name].Config()
		}
		listeners = append(listeners, listener)
	}
	bufpool.LimitIdle(usableMemory())
	s.eventLoops, s.eventLoopsLimitedBy = s.eventLoopLimits().count()
	s.memory.SetEventLoops(s.eventLoops)
	descriptors := s.newDescriptorPlan(s.eventLoops)
	s.network, err = netio.Start(netio.Config{
		Listeners: listeners, Logger: s.logger, Handler: faulty(s.broker), Storage: s.broker,
		NumNetworkThreads:        s.eventLoops,
		Memory:                   &s.memory,
		QueuedMaxRequestBytes:    s.config.QueuedMaxRequestBytes,
		MaxDescriptors:           descriptors.connections(s.images.Load()),
		MayPark:                  isFetchFrame,
		MaxRequestBytes:          s.config.SocketRequestMaxBytes,
		ConnectionLimits:         s.connectionLimits(),
		ConnectionsMaxIdleMs:     s.config.ConnectionsMaxIdleMs,
		ListenBacklog:            int(s.config.SocketListenBacklogSize),
		SocketSendBufferBytes:    int(s.config.SocketSendBufferBytes),
		SendBufferFollowsPath:    !s.config.IsSet("socket.send.buffer.bytes"),
		SocketReceiveBufferBytes: int(s.config.SocketReceiveBufferBytes),
		KeepCongestionControl:    !s.config.SocketLocalRenoEnable,
		SharedProcess:            s.embedded,
		CloseLinger:              s.closeLinger(),
	})
	if err != nil {
		return err
	}
	s.onStop("the network", s.network.Close)
	s.followPartitions(descriptors)
	s.networkUp.Store(true)
	s.applyServingConfig() // it may have changed during the start
	s.onStop("requests in flight", s.drain)
	networkMetrics(s.registry, s.network)
	return nil
}

// isFetchFrame looks at the API key, with which a request begins.
func isFetchFrame(head []byte) bool {
	if len(head) < 2 {
		return false
	}
	key := kmsg.Key(binary.BigEndian.Uint16(head))
	return key == kmsg.Fetch || key == kmsg.ShareFetch
}

// closeLinger is short for an ephemeral broker. Idle clients do not notice its end, so each test
// that still has one would take a second longer.
func (s *Server) closeLinger() time.Duration {
	if s.config.Ephemeral {
		return 10 * time.Millisecond
	}
	return 0
}

// drain takes no new connections and answers what is in flight. Peers that do not
// read their replies may outlast the time: that is said, and is no failure.
func (s *Server) drain(ctx context.Context) error {
	s.network.StopAccepting()
	s.broker.AnswerParked()
	ctx, cancel := context.WithTimeout(ctx, limits.DrainTimeout)
	defer cancel()
	if err := s.network.Drain(ctx); err != nil {
		s.logger.Info("closing connections that have unsent responses", slog.Any("reason", err))
	}
	return nil
}
