package delaylink

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

const threadNamespace = "/proc/thread-self/ns/net"

// End is one namespace of a link. Its methods are safe for concurrent use.
type End struct {
	// Addr is the address at which the other end reaches this one.
	Addr netip.Addr

	namespace *os.File
	device    int // the TUN device's descriptor, or -1
}

func newEnd(addr netip.Addr) (*End, error) {
	e := &End{Addr: addr, device: -1}
	unshare := func() error { return unavailable("unshare", unix.Unshare(unix.CLONE_NEWNET)) }
	err := inNamespace(unshare, func() (err error) {
		e.namespace, err = os.Open(threadNamespace)
		if err != nil {
			return err
		}
		e.device, err = unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
		if err != nil {
			return unavailable("/dev/net/tun", err)
		}
		return configureDevices(e.device, addr)
	})
	if err != nil {
		return nil, errors.Join(err, e.close())
	}
	return e, nil
}

func unavailable(step string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %s: %w", ErrUnavailable, step, err)
}

func (e *End) close() (err error) {
	if e == nil || e.namespace == nil {
		return nil
	}
	if e.device >= 0 {
		err = unix.Close(e.device)
	}
	return errors.Join(err, e.namespace.Close())
}

// inNamespace runs f on a thread that enter has moved to another namespace, and moves it back.
func inNamespace(enter, f func() error) error {
	result := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		err := errors.New("the function ended its goroutine")
		defer func() { result <- err }()
		home, openErr := os.Open(threadNamespace)
		if openErr != nil {
			runtime.UnlockOSThread()
			err = unavailable("open", openErr)
			return
		}
		defer home.Close()
		if enterErr := enter(); enterErr != nil {
			runtime.UnlockOSThread()
			err = enterErr
			return
		}
		err = f()
		if leaveErr := setNamespace(home); leaveErr != nil {
			err = errors.Join(err, leaveErr)
			return // the thread stays locked, so it ends with this goroutine
		}
		runtime.UnlockOSThread()
	}()
	return <-result
}

func setNamespace(namespace *os.File) error {
	return os.NewSyscallError("setns", unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET))
}

// Do runs f in the namespace. Sockets that f opens stay there, whichever goroutine uses them later.
// Goroutines that f starts run outside it.
func (e *End) Do(f func() error) error {
	return inNamespace(func() error { return setNamespace(e.namespace) }, f)
}

// Dial connects from the namespace. It fits kgo.Dialer and http.Transport.DialContext. The host
// must be an IP address, because Go dials the addresses of a name on other threads.
func (e *End) Dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	if _, err := netip.ParseAddrPort(address); err != nil {
		return nil, fmt.Errorf("dial %q over a delayed link: %w", address, err)
	}
	err = e.Do(func() (err error) {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// Listen listens on a free TCP port of Addr.
func (e *End) Listen() (listener net.Listener, err error) {
	err = e.Do(func() (err error) {
		listener, err = net.Listen("tcp4", e.Address(0))
		return err
	})
	return listener, err
}

// Address returns Addr with a port. The namespace is new, so every port is free at first.
func (e *End) Address(port uint16) string { return netip.AddrPortFrom(e.Addr, port).String() }

// Prefix returns the words that run a command in the namespace, until the link is closed.
// nsenter of util-linux replaces itself with the command, so the process id is the command's.
func (e *End) Prefix() []string {
	return []string{"nsenter", fmt.Sprintf("--net=/proc/%d/fd/%d", os.Getpid(), e.namespace.Fd())}
}

// Command is exec.CommandContext in the namespace.
func (e *End) Command(ctx context.Context, name string, arguments ...string) *exec.Cmd {
	words := slices.Concat(e.Prefix(), []string{name}, arguments)
	return exec.CommandContext(ctx, words[0], words[1:]...)
}

// SetTCP sets the sysctl net.ipv4.tcp_NAME, of which each namespace has its own copy.
func (e *End) SetTCP(name, value string) error {
	if strings.Contains(name, "/") {
		return fmt.Errorf("%q is not the name of a TCP setting", name)
	}
	return e.Do(func() error { return os.WriteFile("/proc/sys/net/ipv4/tcp_"+name, []byte(value), 0) })
}
