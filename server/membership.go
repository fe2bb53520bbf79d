package server

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"os"
	"time"

	"kaas/admin"
	"kaas/broker"
	"kaas/cluster/assignment"
	"kaas/cluster/controller"
	"kaas/cluster/member"
	"kaas/internal/limits"
	"kaas/meta"
)

// joinWait is how long a broker with peers stays unready until the controller has accepted it. A
// rolling update would otherwise stop the next broker while this one cannot take its partitions.
const joinWait = 15 * time.Second

// The steps of this file do nothing outside cluster mode.

func (s *Server) brokerCluster() *broker.Cluster {
	i := s.incarnation
	if i == nil {
		return nil
	}
	return &broker.Cluster{Log: i.log, Self: i.ID, Peers: i.peers, Liveness: i.lease, Cache: s.cache}
}

func (s *Server) adminCluster() *admin.Cluster {
	i := s.incarnation
	if i == nil {
		return nil
	}
	return &admin.Cluster{Log: i.log}
}

// recoverPartitions opens what this node holds before the observer starts, so that the first image has it.
func (s *Server) recoverPartitions(ctx context.Context) error {
	i := s.incarnation
	if i == nil {
		return nil
	}
	s.member = member.New(member.Options{
		Log: i.log, Self: i.ID, NodeID: s.config.NodeID, Store: s.store, Volumes: i.pool, Broker: s.broker,
		Drain: controller.Drain, End: i.end, Logger: s.logger, Metrics: s.registry, ServesSchemas: s.servesSchemas(),
		TookOver: func(from []int32, partitions int) { i.lease.Note(assignment.TakeoverActivity, from, partitions) },
		Moved:    func(to []int32, partitions int) { i.lease.Note(assignment.MoveActivity, to, partitions) },
	})
	return s.member.Recover(ctx)
}

// startMember begins to follow the assignment, and to compete for the controller's Lease.
func (s *Server) startMember(context.Context) error {
	i := s.incarnation
	if i == nil {
		return nil
	}
	s.member.Start()
	s.onStop("moves and takeovers", bounded(limits.StopStepTimeout, func() error { s.member.Stop(); return nil }))
	c := controller.Start(controller.Options{
		Log: i.log, NodeID: s.config.NodeID, Leases: cmp.Or[controller.Leases](s.testLeases, i.lease), Pool: i.pool, Topics: s.wantedTopics, Logger: s.logger, Metrics: s.registry,
		DisableBalancing: !s.config.AutoLeaderRebalanceEnable,
		Elected:          i.pool.Log().BypassProxy,
		FailedOver:       func(node int32) { i.lease.Note(assignment.FailoverActivity, []int32{node}, 0) },
	})
	s.controller.Store(c)
	s.onStop("the controller", s.stopController)
	return nil
}

func (s *Server) stopController(context.Context) error {
	if c := s.controller.Swap(nil); c != nil {
		c.Stop()
	}
	return nil
}

// wantedTopicsChanged tells the controller that wantedTopics has a new result. Any goroutine may call it.
func (s *Server) wantedTopicsChanged() {
	if c := s.controller.Load(); c != nil {
		c.TopicsChanged()
	}
}

// announce tells the cluster that the listeners are open. Its stop step comes before they are closed.
func (s *Server) announce(context.Context) error {
	i := s.incarnation
	if i == nil {
		return nil
	}
	s.member.Announce(s.advertisedEndpoints(), i.lease.MarkStarted)
	announced := time.Now()
	s.health.Probe("cluster", func() string {
		state := i.log.Current()
		if self := state.Incarnations[i.ID]; self != nil && self.Phase == assignment.Starting && len(state.Live()) > 1 && time.Since(announced) < joinWait {
			return "waiting for the controller to accept this broker"
		}
		return ""
	})
	s.onStop("the hand-over of partitions", s.handOver)
	s.onStop("the controller", s.stopController) // another broker can then act during the hand-over
	return nil
}

// handOver does not fail the stop: what stays here is taken over later.
func (s *Server) handOver(ctx context.Context) error {
	err := bounded(limits.HandOverTimeout+time.Second, func() error {
		ctx, cancel := context.WithTimeout(ctx, limits.HandOverTimeout)
		defer cancel()
		return s.member.HandOver(ctx)
	})(ctx)
	if err != nil {
		s.logger.Warn("not all partitions were handed over; the others are unavailable until this broker is back or they are taken over", slog.Any("error", err))
	}
	return nil
}

// advertisedEndpoints are the addresses that other brokers give to their clients. They cannot use the
// address by which a client came, as a single broker does.
func (s *Server) advertisedEndpoints() map[string]meta.Endpoint {
	endpoints := map[string]meta.Endpoint{}
	for _, l := range s.config.Listeners {
		bound := s.Addr(l.Name).(*net.TCPAddr)
		host := l.AdvertisedHost
		if host == "" && len(bound.IP) > 0 && !bound.IP.IsUnspecified() {
			host = bound.IP.String()
		}
		if host == "" {
			host = cmp.Or(os.Getenv("MY_POD_IP"), s.machineAddress())
		}
		endpoints[l.Name] = meta.Endpoint{Host: host, Port: cmp.Or(l.AdvertisedPort, int32(bound.Port))}
	}
	return endpoints
}

// machineAddress prefers an IPv4 address that other machines can reach.
func (s *Server) machineAddress() string {
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		s.logger.Warn("cannot list this machine's addresses; set advertised.listeners", slog.Any("error", err))
	}
	ipv6 := ""
	for _, address := range addresses {
		if network, ok := address.(*net.IPNet); ok && network.IP.IsGlobalUnicast() {
			if network.IP.To4() != nil {
				return network.IP.String()
			}
			ipv6 = cmp.Or(ipv6, network.IP.String())
		}
	}
	return cmp.Or(ipv6, "127.0.0.1")
}
