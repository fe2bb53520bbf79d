package driver

import (
	"errors"
	"fmt"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// pacedRun is one run of a Paced, on one goroutine that waits in one system call for its clock and all its sockets. With a thread
// for each they wait for each other, and for a scheduling slot of the runtime, and the server is charged for that.
type pacedRun struct {
	*Paced
	every      time.Duration
	most, skip int // frames in all, and of the warm-up
	begin      time.Time

	own          []int // descriptors to close
	epoll, timer int
	wires        []*wire // those that send, then the reader's
	answers      []int   // by wire

	sent, answered, delivered int
	unsent                    []byte // what its socket has not taken of frame number sent; nil: none is begun
	full                      bool   // that socket is waited for
	found                     Latencies

	fetch    []byte
	offsetAt int
	asked    bool // a fetch is under way
	reader   Driver
}

const (
	timerEvent = -1 // in place of the number of a wire
	// pacedSlice is how often the goroutine yields, at a moment when nothing is under way. Else the runtime's monitor takes its slot
	// each 10 ms, at any moment.
	pacedSlice = 4 * time.Millisecond
	// pacedLookMs is how soon Stop and a server that stands still are noticed.
	pacedLookMs = 100
)

func (r *pacedRun) open() (err error) {
	if r.epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return fmt.Errorf("epoll_create1: %w", err)
	}
	r.own = append(r.own, r.epoll)
	if r.timer, err = unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_CLOEXEC); err != nil {
		return fmt.Errorf("timerfd_create: %w", err)
	}
	r.own = append(r.own, r.timer)
	count := r.Connections
	if r.Follow != "" {
		frame, at := FetchFrame(r.Follow, []int32{0}, 1<<20, 1<<20)
		r.fetch, r.offsetAt, r.reader.Topic, r.Delivered = frame, at[0], r.Follow, make(Latencies, 0, r.most)
		count++
	}
	r.answers = make([]int, count)
	for k := range count {
		w, err := dialWire(r.Address)
		if err != nil {
			return err
		}
		r.own, r.wires = append(r.own, w.fd), append(r.wires, w)
		if err := r.watch(unix.EPOLL_CTL_ADD, w.fd, k, unix.EPOLLIN); err != nil {
			return err
		}
	}
	return r.watch(unix.EPOLL_CTL_ADD, r.timer, timerEvent, unix.EPOLLIN|unix.EPOLLET)
}

func (r *pacedRun) watch(op, fd, k int, events uint32) error {
	return unix.EpollCtl(r.epoll, op, fd, &unix.EpollEvent{Events: events, Fd: int32(k)})
}

func (r *pacedRun) close() (err error) {
	for _, fd := range r.own {
		err = errors.Join(err, unix.Close(fd))
	}
	return err
}

// since is how long ago the i-th frame was due.
func (r *pacedRun) since(i int) time.Duration { return time.Since(r.begin) - time.Duration(i)*r.every }

// owed says that a frame is under way: to the server, its answer, or its record to the reader.
func (r *pacedRun) owed() bool {
	return r.unsent != nil || r.answered < r.sent || r.Follow != "" && r.delivered < r.sent
}

func (r *pacedRun) run() error {
	r.begin = time.Now()
	var events [64]unix.EpollEvent
	armed, progress, moved, yielded := -1, 0, r.begin, r.begin
	for {
		if err := r.ask(); err != nil { // not before all that has come is timed
			return fmt.Errorf("follow: %w", err)
		}
		if now := time.Now(); !r.owed() || r.answered+r.delivered > progress {
			progress, moved = r.answered+r.delivered, now
		} else if now.Sub(moved) > stalled {
			return fmt.Errorf("nothing came for %v: of %d requests %d were answered, and %d read at the tail", stalled, r.sent, r.answered, r.delivered)
		}
		if err := r.send(); err != nil || r.sent == r.most && !r.owed() {
			return err
		}
		if !r.owed() && time.Since(yielded) > pacedSlice {
			runtime.Gosched()
			yielded = time.Now()
		}
		waitMs := pacedLookMs
		switch left := -r.since(r.sent); {
		case r.sent == r.most || r.full:
		case left <= 0:
			waitMs = 0
		case armed != r.sent:
			armed = r.sent
			if err := unix.TimerfdSettime(r.timer, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(left))}, nil); err != nil {
				return fmt.Errorf("timerfd_settime: %w", err)
			}
		}
		n, err := unix.EpollWait(r.epoll, events[:], waitMs)
		if err != nil && err != unix.EINTR {
			return fmt.Errorf("epoll_wait: %w", err)
		}
		for _, e := range events[:max(n, 0)] {
			if e.Fd != timerEvent && e.Events != unix.EPOLLOUT {
				if err := r.receive(int(e.Fd)); err != nil {
					return err
				}
			}
		}
	}
}

// send sends the next frame if it is due, or what its socket takes of it.
func (r *pacedRun) send() error {
	if r.unsent == nil {
		select {
		case <-r.Stop:
			r.most = r.sent
		default:
		}
		late := r.since(r.sent)
		if r.sent == r.most || late < 0 {
			return nil
		}
		if r.sent >= r.skip {
			r.Late = append(r.Late, late)
		}
		r.unsent = r.Frames[r.sent%len(r.Frames)]
	}
	k := r.sent % r.Connections
	n, err := unix.SendmsgN(r.wires[k].fd, r.unsent, nil, nil, unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL)
	if err != nil && err != unix.EAGAIN && err != unix.EINTR {
		return err
	}
	events := uint32(unix.EPOLLIN | unix.EPOLLOUT)
	if r.unsent = r.unsent[max(n, 0):]; len(r.unsent) == 0 {
		r.unsent, events = nil, unix.EPOLLIN
		r.sent++
	}
	if full := r.unsent != nil; full != r.full {
		r.full = full
		return r.watch(unix.EPOLL_CTL_MOD, r.wires[k].fd, k, events)
	}
	return nil
}

// receive takes what has come on the k-th wire.
func (r *pacedRun) receive(k int) error {
	w := r.wires[k]
	if err := w.fill(); err != nil {
		return err
	}
	for frame := w.frame(); frame != nil; frame = w.frame() {
		if k == r.Connections {
			if err := r.deliver(frame); err != nil {
				return fmt.Errorf("follow: %w", err)
			}
			continue
		}
		if err := r.Check(frame[4:]); err != nil {
			return err
		}
		if i := k + r.answers[k]*r.Connections; i >= r.skip {
			r.found = append(r.found, r.since(i))
		}
		r.answers[k]++
		r.answered++
	}
	return nil
}

// deliver counts the records of a fetch's answer.
func (r *pacedRun) deliver(answer []byte) error {
	next := []int64{r.Next}
	if err := r.reader.checkFetch(answer, next); err != nil {
		return err
	}
	for ; r.Next < next[0]; r.Next++ {
		if r.delivered >= r.skip {
			r.Delivered = append(r.Delivered, r.since(r.delivered))
		}
		r.delivered++
	}
	r.asked = false
	return nil
}

func (r *pacedRun) ask() error {
	if r.Follow == "" || r.asked || r.delivered >= r.most {
		return nil
	}
	r.asked = true
	putOffset(r.fetch, r.offsetAt, r.Next)
	return r.wires[r.Connections].write(r.fetch)
}
