package netio

import (
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
)

var loopbackIP = netip.MustParseAddr("127.0.0.1")

func atMost(total, perIP int) *ConnectionLimits {
	limits := noLimits()
	limits.Max, limits.MaxPerIP = total, perIP
	return &limits
}

func noLimits() ConnectionLimits {
	return ConnectionLimits{ListenerLimits: ListenerLimits{Max: Unlimited, CreationRate: Unlimited}, MaxPerIP: Unlimited}
}

func TestPerIPOverrides(t *testing.T) {
	t.Parallel()
	limits := noLimits()
	limits.MaxPerIP, limits.Overrides = 0, map[netip.Addr]int{loopbackIP: 3}
	server, addr := startServer(t, &testHandler{frame: echo}, func(c *Config) { c.ConnectionLimits = &limits })
	for range 3 {
		expectEcho(t, dial(t, addr))
	}
	expectClosed(t, dial(t, addr))
	limits.Overrides[loopbackIP] = 4
	server.SetConnectionLimits(limits)
	expectEcho(t, dial(t, addr))
	if verdict := server.quota.enter("PLAINTEXT", netip.MustParseAddr("127.0.0.2"), nil); verdict != tooManyFromIP {
		t.Errorf("an address without an override got %d", verdict)
	}
}

func TestListenerMaxConnections(t *testing.T) {
	t.Parallel()
	limits := noLimits()
	limits.Listeners = map[string]ListenerLimits{"PLAINTEXT": {Max: 1, CreationRate: Unlimited}}
	server, addr := startServer(t, &testHandler{frame: echo}, func(c *Config) {
		c.ConnectionLimits = &limits
		c.Listeners = append(c.Listeners, Listener{Name: "OTHER", Address: "127.0.0.1:0"})
	})
	first := dial(t, addr)
	expectEcho(t, first)
	second := dial(t, addr)
	testutil.Await(t, "the second waits", func() bool { return server.Stats().AwaitedRoom == 1 })
	expectEcho(t, dial(t, server.Addrs()["OTHER"].String()))
	first.Close()
	expectEcho(t, second)
	third := dial(t, addr)
	testutil.Await(t, "the third waits", func() bool { return server.Stats().AwaitedRoom == 2 })
	server.SetConnectionLimits(noLimits())
	expectEcho(t, third)
}

func TestCreationRates(t *testing.T) {
	t.Parallel()
	limits := noLimits()
	limits.CreationRate, limits.Listeners = 100, map[string]ListenerLimits{"SLOW": {Max: Unlimited, CreationRate: 10}}
	// After a burst of ten seconds' worth, connections pass at the rate.
	for listener, want := range map[string]time.Duration{"SLOW": 190 * time.Second, "OTHER": 10 * time.Second} {
		q := newQuota()
		q.setLimits(limits)
		began := time.Now()
		now := began
		for range 2_000 {
			now = now.Add(q.creationDelay(now, listener))
		}
		if took := now.Sub(began); (took - want).Abs() > want/100 {
			t.Errorf("%s: 2,000 connections took %v, want %v", listener, took, want)
		}
	}
}

func TestCreationRateDelaysAndDoesNotRefuse(t *testing.T) {
	t.Parallel()
	limits := noLimits()
	limits.CreationRate = 0
	server, addr := startServer(t, &testHandler{frame: echo}, func(c *Config) { c.ConnectionLimits = &limits })
	began := time.Now()
	expectEcho(t, dial(t, addr))
	if took, delayed := time.Since(began), server.Stats().DelayedByRate; took < time.Second || delayed != 1 {
		t.Errorf("took %v, %d delayed", took, delayed)
	}
}

func TestIPConnectionRate(t *testing.T) {
	t.Parallel()
	server, addr := startServer(t, &testHandler{frame: echo}, nil)
	var lifted atomic.Bool
	server.LimitIPConnectionRate(func(ip netip.Addr) (float64, bool) { return 0.001, ip == loopbackIP && !lifted.Load() })
	expectEcho(t, dial(t, addr))
	refused := dial(t, addr)
	testutil.Await(t, "the second is refused", func() bool { return server.Stats().RefusedByRate == 1 })
	lifted.Store(true)
	expectEcho(t, dial(t, addr))
	expectClosed(t, refused)
}

func TestIPRatesCountOnlyAdmittedConnections(t *testing.T) {
	t.Parallel()
	var rates ipRates
	now, passed := time.Now(), 0
	for range 10_000 { // 100 attempts per second
		if rates.take(now, loopbackIP, 2) == 0 {
			passed++
		}
		now = now.Add(10 * time.Millisecond)
	}
	if passed < 218 || passed > 220 {
		t.Errorf("%d connections passed in 100 s at 2 per second with a burst of 20", passed)
	}
	for range 2 {
		now = now.Add(time.Minute)
		rates.take(now, netip.IPv6Loopback(), 2)
	}
	rates.mu.Lock()
	defer rates.mu.Unlock()
	if _, kept := rates.previous[loopbackIP]; kept || len(rates.current) != 1 {
		t.Error("an address that stopped connecting is still kept")
	}
}
