package server

import (
	"net"
	"net/url"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
)

func TestDefaultRegistryAndHTTPListenOnLoopback(t *testing.T) {
	t.Parallel()
	if address := config.DefaultBroker().HTTPAddress; address != "127.0.0.1:8080" {
		t.Errorf("http.address is %s by default", address)
	}
	cfg, _, err := config.LoadBroker(nil, nil, []string{"port=0", "http.address=", "log.dirs=" + t.TempDir()})
	testutil.Must(t, err)
	EnableEmbeddedSchemaRegistry(cfg)
	s := mustStart(t, cfg)
	registry, err := url.Parse(s.SchemaRegistryURL())
	testutil.Must(t, err)
	want := 1
	if probe, err := net.Listen("tcp", "[::1]:0"); err == nil {
		want++
		testutil.Must(t, probe.Close())
	}
	sockets := s.schemaSockets.Load().listeners
	if len(sockets) != want || registry.Hostname() != "localhost" {
		t.Errorf("the registry at %s has %d sockets, want %d", registry, len(sockets), want)
	}
	for _, socket := range sockets {
		if !socket.Addr().(*net.TCPAddr).IP.IsLoopback() {
			t.Errorf("the registry listens on %s", socket.Addr())
		}
	}
}
