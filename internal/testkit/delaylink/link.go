package delaylink

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

// ErrUnavailable says that this machine or user cannot make a link. Tests skip on it.
var ErrUnavailable = errors.New("a delayed link needs root, network namespaces and /dev/net/tun")

const maxRoundTrip = 10 * time.Second

// Link is a pair of namespaces. Its ends differ only in their addresses.
type Link struct {
	Server, Client *End

	delay      atomic.Int64 // of one direction, as a time.Duration
	stop       *os.File     // an eventfd, which ends the forwarders when it becomes readable
	forwarders errgroup.Group
	close      func() error
}

// New makes a link with an MTU of 1,500 bytes. Each direction takes half of the round trip.
func New(roundTrip time.Duration) (*Link, error) {
	l := new(Link)
	if err := l.SetRoundTrip(roundTrip); err != nil {
		return nil, err
	}
	stop, err := unix.Eventfd(0, unix.EFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("eventfd: %w", err)
	}
	l.stop = os.NewFile(uintptr(stop), "eventfd")
	l.close = sync.OnceValue(l.release)
	// RFC 5737 reserves these addresses for documentation.
	l.Server, err = newEnd(netip.AddrFrom4([4]byte{192, 0, 2, 1}))
	if err == nil {
		l.Client, err = newEnd(netip.AddrFrom4([4]byte{192, 0, 2, 2}))
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	for _, ends := range [][2]*End{{l.Server, l.Client}, {l.Client, l.Server}} {
		f := &forwarder{from: ends[0].device, to: ends[1].device, stop: stop, delay: &l.delay}
		l.forwarders.Go(f.run)
	}
	return l, nil
}

// SetRoundTrip changes the delay of later packets. Open connections remember the earlier one.
func (l *Link) SetRoundTrip(roundTrip time.Duration) error {
	if roundTrip < 0 || roundTrip > maxRoundTrip {
		return fmt.Errorf("a round trip of %v: allowed is 0 to %v", roundTrip, maxRoundTrip)
	}
	l.delay.Store(int64(roundTrip / 2))
	return nil
}

// Close cuts the link, and reports a failure to forward. Processes and sockets in the namespaces
// stay the caller's to end. It can be called again.
func (l *Link) Close() error { return l.close() }

func (l *Link) release() error {
	if _, err := l.stop.Write([]byte{1, 0, 0, 0, 0, 0, 0, 0}); err != nil {
		return err
	}
	return errors.Join(l.forwarders.Wait(), l.Server.close(), l.Client.close(), l.stop.Close())
}
