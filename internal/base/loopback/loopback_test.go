package loopback

import (
	"net"
	"net/netip"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestFreeAddressAvoidsEphemeralAndUsedPorts(t *testing.T) {
	host := RandomHost()
	low, high, err := ephemeralPorts()
	testutil.Must(t, err)
	if low <= firstPort {
		t.Skipf("the ephemeral ports begin at %d", low)
	}
	tried.Store(int64(low - firstPort - 3))
	used, err := FreeAddress(host)
	testutil.Must(t, err)
	listener, err := net.Listen("tcp", used)
	testutil.Must(t, err)
	defer func() { testutil.Must(t, listener.Close()) }()

	tried.Store(int64(low - firstPort - 3))
	seen := map[string]bool{used: true}
	for range 10 {
		address, err := FreeAddress(host)
		testutil.Must(t, err)
		if port := int(netip.MustParseAddrPort(address).Port()); seen[address] || low <= port && port <= high {
			t.Errorf("%s was returned before, is in use, or is within %d to %d", address, low, high)
		}
		seen[address] = true
	}
}
