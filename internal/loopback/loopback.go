// Package loopback listens on both loopback addresses, and finds addresses on which a child process
// can listen later.
package loopback

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"syscall"
)

// RandomHost returns a loopback address that no other process is likely to use.
func RandomHost() string {
	return fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(254), rand.IntN(256), 1+rand.IntN(254))
}

const firstPort, lastPort = 10000, 65535

// tried counts ports, so that one is not returned twice.
var tried atomic.Int64

// FreeAddress returns a host:port on which nothing listens. The port is outside the kernel's
// ephemeral range, so neither a client nor a listener on port 0 can take it in the meantime.
func FreeAddress(host string) (string, error) {
	low, high, err := ephemeralPorts()
	if err != nil {
		return "", err
	}
	const ports = lastPort - firstPort + 1
	for range ports {
		port := firstPort + int(tried.Add(1)%ports)
		if low <= port && port <= high {
			continue
		}
		if address, err := probe(host, port); !errors.Is(err, syscall.EADDRINUSE) {
			return address, err
		}
	}
	// The ephemeral range covers all ports, so the kernel's choice is as good as any.
	return probe(host, 0)
}

func ephemeralPorts() (low, high int, err error) {
	text, err := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	if err != nil {
		return 0, 0, err
	}
	_, err = fmt.Sscan(string(text), &low, &high)
	return low, high, err
}
