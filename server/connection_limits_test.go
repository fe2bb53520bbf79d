package server

import (
	"net/netip"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
	"kaas/netio"
)

func TestConnectionLimitsFromTheConfiguration(t *testing.T) {
	t.Parallel()
	cfg, _, err := config.LoadBroker(nil, nil, []string{
		"listeners=INSIDE://127.0.0.1:19092,OUTSIDE://127.0.0.1:19093", "listener.security.protocol.map=INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT",
		"log.dirs=" + t.TempDir(), "max.connections=100", "max.connection.creation.rate=50",
		"max.connections.per.ip=0", "max.connections.per.ip.overrides=localhost:7,192.0.2.1:8,2001:db8::1:9",
		"listener.name.outside.max.connections=10", "listener.name.outside.max.connection.creation.rate=5",
	})
	testutil.Must(t, err)
	limits := newServer(cfg).connectionLimits()
	if limits.Max != 100 || limits.CreationRate != 50 || limits.MaxPerIP != 0 {
		t.Errorf("the broker's limits are %+v", limits)
	}
	for name, want := range map[string]netio.ListenerLimits{
		"INSIDE": {Max: netio.Unlimited, CreationRate: netio.Unlimited}, "OUTSIDE": {Max: 10, CreationRate: 5},
	} {
		if got := limits.Listeners[name]; got != want {
			t.Errorf("%s has %+v, want %+v", name, got, want)
		}
	}
	for ip, want := range map[string]int{"127.0.0.1": 7, "192.0.2.1": 8, "2001:db8::1": 9} {
		if got := limits.Overrides[netip.MustParseAddr(ip)]; got != want {
			t.Errorf("%s may have %d connections, want %d", ip, got, want)
		}
	}
}
