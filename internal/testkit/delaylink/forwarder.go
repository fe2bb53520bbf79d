package delaylink

import (
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// maxPacketBytes is the virtio header and the largest IP packet.
	maxPacketBytes = 10 + 64<<10
	chunkBytes     = 1 << 20
	// maxChunks bounds the bytes in flight in one direction. Further packets wait in the kernel.
	maxChunks = 256
	// packetsPerTurn keeps reading and writing from delaying each other.
	packetsPerTurn = 16
)

type packet struct {
	due   time.Time
	bytes []byte
	// frees is the chunk that this packet is the last of, or nil.
	frees []byte
}

// forwarder carries one direction. It packs packets into chunks, so that an acknowledgement does not
// take the memory of a full packet.
type forwarder struct {
	from, to, stop int
	delay          *atomic.Int64

	queue  []packet
	chunk  []byte // is being filled; nil: none
	free   [][]byte
	chunks int // that were allocated
}

func (f *forwarder) run() error {
	for {
		stopped, err := f.wait()
		if err == nil && !stopped {
			err = f.read()
		}
		if err == nil && !stopped {
			err = f.write()
		}
		if err != nil {
			return fmt.Errorf("delayed link: %w", err)
		}
		if stopped {
			return nil
		}
	}
}

// wait returns when a packet has arrived or is due. Go's timers would round a short wait up to a
// millisecond.
func (f *forwarder) wait() (stopped bool, err error) {
	fds := []unix.PollFd{{Fd: int32(f.stop), Events: unix.POLLIN}, {Fd: int32(f.from), Events: unix.POLLIN}}
	if !f.hasRoom() {
		fds = fds[:1]
	}
	var timeout *unix.Timespec
	if len(f.queue) > 0 {
		timeout = new(unix.NsecToTimespec(int64(max(time.Until(f.queue[0].due), 0))))
	}
	if _, err := unix.Ppoll(fds, timeout, nil); err != nil && err != unix.EINTR {
		return false, fmt.Errorf("ppoll: %w", err)
	}
	return fds[0].Revents != 0, nil
}

// hasRoom says whether there is a chunk for the next packet, and takes one if necessary.
func (f *forwarder) hasRoom() bool {
	switch {
	case f.chunk != nil:
	case len(f.free) > 0:
		f.chunk = f.free[len(f.free)-1]
		f.free = f.free[:len(f.free)-1]
	case f.chunks < maxChunks:
		f.chunk = make([]byte, 0, chunkBytes)
		f.chunks++
	}
	return f.chunk != nil
}

func (f *forwarder) read() error {
	for i := 0; i < packetsPerTurn && f.hasRoom(); i++ {
		room := f.chunk[len(f.chunk):cap(f.chunk)]
		n, err := unix.Read(f.from, room)
		if err == unix.EAGAIN || err == unix.EINTR {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read: %w", err)
		}
		p := packet{due: time.Now().Add(time.Duration(f.delay.Load())), bytes: room[:n]}
		f.chunk = f.chunk[:len(f.chunk)+n]
		if len(room)-n < maxPacketBytes {
			p.frees = f.chunk[:0]
			f.chunk = nil
		}
		f.queue = append(f.queue, p)
	}
	return nil
}

func (f *forwarder) write() error {
	for i := 0; i < packetsPerTurn && len(f.queue) > 0 && !time.Now().Before(f.queue[0].due); i++ {
		p := f.queue[0]
		_, err := unix.Write(f.to, p.bytes)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return fmt.Errorf("write: %w", err)
		}
		if p.frees != nil {
			f.free = append(f.free, p.frees)
		}
		f.queue = f.queue[1:]
	}
	return nil
}
