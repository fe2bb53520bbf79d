package loopback

import (
	"net"
	"net/netip"
	"os/exec"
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

func TestFreeAddressIsFreeWhileProgramsStart(t *testing.T) {
	program, err := exec.LookPath("true")
	testutil.Must(t, err)
	started := make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < 100 && err == nil; i++ {
			err = exec.CommandContext(t.Context(), program).Run()
		}
		started <- err
	}()
	for len(started) == 0 {
		address, err := FreeAddress(RandomHost())
		testutil.Must(t, err)
		listener, err := net.Listen("tcp", address)
		testutil.Must(t, err)
		testutil.Must(t, listener.Close())
	}
	testutil.Must(t, <-started)
}
