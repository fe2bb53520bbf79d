package netio

import (
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	// netRateBurst is the time whose connections may all arrive at once. Kafka averages over as long.
	netRateBurst = 10 * time.Second
	// netRateMaxDelay is the longest delay of one connection, as in Kafka.
	netRateMaxDelay = time.Second
	// netRateHeldSockets that exceeded their address's rate may wait to be closed. Further ones are
	// closed at once.
	netRateHeldSockets = 1_024
)

// bucket is a token bucket for a connection creation rate. The zero value is full.
type bucket struct {
	used float64 // connections that the rate has not paid off yet
	at   time.Time
}

// take counts a connection and returns how long it has to wait to stay within the rate.
func (b *bucket) take(now time.Time, perSecond float64) time.Duration {
	if perSecond <= 0 {
		return netRateMaxDelay
	}
	burst := max(perSecond*netRateBurst.Seconds(), 1)
	b.used = max(b.used-now.Sub(b.at).Seconds()*perSecond, 0)
	b.used, b.at = min(b.used, burst)+1, now // a lowered rate inherits no debt
	seconds := min((b.used-burst)/perSecond, netRateMaxDelay.Seconds())
	return time.Duration(max(seconds, 0) * float64(time.Second))
}

// ipRates applies the connection_creation_rate quotas.
type ipRates struct {
	mu sync.Mutex
	// An address moves from current to previous and is then forgotten, each after twice the time in
	// which its bucket refills. Memory therefore follows the addresses that connected recently.
	// +checklocks:mu
	current map[netip.Addr]bucket
	// +checklocks:mu
	previous map[netip.Addr]bucket
	// +checklocks:mu
	rotated time.Time
}

// take returns 0 if the address may connect. Otherwise it returns how long to hold the connection
// before closing it, and does not count it.
func (r *ipRates) take(now time.Time, ip netip.Addr, perSecond float64) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.rotated) > 2*netRateBurst {
		r.previous, r.current, r.rotated = r.current, map[netip.Addr]bucket{}, now
	}
	b, known := r.current[ip]
	if !known {
		b = r.previous[ip]
	}
	counted := b
	delay := counted.take(now, perSecond)
	if delay == 0 {
		b = counted
	}
	r.current[ip] = b
	return delay
}

// refuseForRate closes the connection if its address exceeds its quota. As in Kafka the close is
// delayed, which slows down a client that reconnects at once.
func (s *Server) refuseForRate(name string, socket *net.TCPConn, remote netip.AddrPort) bool {
	rate := s.ipRate.Load()
	if rate == nil || *rate == nil {
		return false
	}
	perSecond, limited := (*rate)(remote.Addr())
	if !limited {
		return false
	}
	delay := s.ipRates.take(time.Now(), remote.Addr(), perSecond)
	if delay == 0 {
		return false
	}
	s.refusedByRate.Add(1)
	s.quotaFaults.warn("closing a new connection: its address exceeds its connection_creation_rate quota", "listener", name, "peer", remote.String())
	if s.heldSockets.Add(1) > int64(min(netRateHeldSockets, s.quota.descriptorLimit()/64)) {
		delay = 0
	}
	s.acceptors.Go(func() {
		s.pause(delay)
		s.discard(socket)
		s.heldSockets.Add(-1)
	})
	return true
}

// pause waits for the duration, or until the server stops accepting.
func (s *Server) pause(d time.Duration) {
	select {
	case <-s.stopping:
	case <-time.After(d):
	}
}
