package netio

import (
	"errors"
	"fmt"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// BBR paces what a socket sends: by a timer for each segment that comes too early. Between two processes of one machine there is
// no path to be kept from congestion, and the timers are a third of what sendfile costs (docs/dev/network.md). A socket that
// began with BBR stays paced whatever it is given later, so it goes the other way round: a listener that would have BBR gets
// reno, which every kernel has and allows, and the connection of a peer on another machine gets the system's choice back before
// its first byte. Any other choice of the system is left alone.

const unpacedControl = "reno"

// isPaced says whether a congestion control paces.
func isPaced(control string) bool { return strings.HasPrefix(control, "bbr") }

// congestionControl is a socket's; "" in a sandbox that does not tell.
func congestionControl(fd int) string {
	control, _ := unix.GetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION)
	return control
}

// unpace prepares a socket that is going to listen, and returns the congestion control that it has lost; "": it is as it was.
func unpace(fd int) (lost string) {
	control := congestionControl(fd)
	if !isPaced(control) || unix.SetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION, unpacedControl) != nil {
		return ""
	}
	return control
}

// choosePacing gives an accepted socket what its listener has lost, unless its peer is on this machine or its route has chosen
// for it, and notes whether it is paced then. After an error the connection works, with reno. Before the connection has a loop.
func (c *Conn) choosePacing(socket syscall.Conn, lost string) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	controlErr := raw.Control(func(fd uintptr) {
		control := congestionControl(int(fd))
		if lost != "" && !c.isLocal() && control == unpacedControl {
			if err = unix.SetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION, lost); err != nil {
				err = fmt.Errorf("TCP_CONGESTION %s (is it in net.ipv4.tcp_allowed_congestion_control?): %w", lost, err)
				return
			}
			control = lost
		}
		c.paced = isPaced(control)
	})
	return errors.Join(controlErr, err)
}
