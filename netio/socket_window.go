package netio

import "golang.org/x/sys/unix"

// A distant producer sends one receive window for each round trip. With the places of
// socket_tuning.go, the first few would get any window, and all others about 1 MB/s at 70 ms.
//
// So the kernel finds the window that each distant peer needs, and the connection takes what
// exceeds the default buffer from an allowance as large as the Sockets share. If that has too
// little, TCP_WINDOW_CLAMP lowers the window, and the buffer stops growing. The kernel widens a
// window only as bytes arrive, so it is enough to look after each quarter of a window.
const (
	leastWindowReviewBytes = 64 << 10
	// shortWindowParts divides the allowance while the share is half full.
	shortWindowParts = 4
)

// noteReceived counts bytes that a distant connection has read.
func (c *Conn) noteReceived(bytes int) {
	p := c.kernel.path
	p.receivedBytes += int64(bytes)
	if p.grantsWindow && p.receivedBytes >= max(p.windowBytes/4, leastWindowReviewBytes) {
		c.sizeWindow()
	}
}

func (c *Conn) sizeWindow() {
	k, p, m := &c.kernel, c.kernel.path, &c.server.sockets
	receivedBytes := p.receivedBytes
	p.receivedBytes = 0
	window, ok := c.window()
	if !ok {
		return
	}
	baseBytes, limitBytes := int64(defaultReceiveBufferBytes), m.share.LimitBytes()
	if k.portionBytes != 0 {
		baseBytes = min(baseBytes, int64(c.portionWindowBytes()))
		limitBytes /= shortWindowParts
	}
	wanted := max(int64(window), int64(k.windowBytes)) - baseBytes
	granted := min(wanted, m.windows.most(p.windowBytes, limitBytes))
	// What was offered stays open until the peer has used it.
	m.windows.set(&p.windowBytes, max(granted, p.windowBytes-receivedBytes, 0))
	isShort, wasShort := granted < wanted, k.windowBytes != 0
	if isShort != wasShort {
		c.lockReceiveBuffer(isShort)
	}
	if isShort {
		c.lowerWindow(window, int(baseBytes+granted))
	} else {
		c.restoreWindow()
	}
}

// lockReceiveBuffer stops or resumes the kernel's tuning. Before Linux 5.14 it does nothing, and
// only the clamp limits the window.
func (c *Conn) lockReceiveBuffer(locked bool) {
	locks, err := unix.GetsockoptInt(c.gnet.fd, unix.SOL_SOCKET, unix.SO_BUF_LOCK)
	if err != nil {
		return
	}
	locks &^= unix.SOCK_RCVBUF_LOCK
	if locked {
		locks |= unix.SOCK_RCVBUF_LOCK
	}
	c.setOption(unix.SOL_SOCKET, unix.SO_BUF_LOCK, locks)
}
