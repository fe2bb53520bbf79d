package netio

import (
	"fmt"
	"reflect"
	"sync/atomic"

	"github.com/panjf2000/gnet/v2"
	"github.com/panjf2000/gnet/v2/pkg/netpoll"
	"golang.org/x/sys/unix"
)

// gnetPoller is the private state of the poller of one gnet event loop. This file has all
// reflection into gnet and all changes to its epoll registrations. gnet_poller_test.go pins gnet's
// version, and docs/dev/network.md says why each field is needed.
//
// In gnet's default build (without poll_opt) the data of an epoll event is the descriptor, and
// sockets are level-triggered. So a registration can be changed without telling gnet.
type gnetPoller struct {
	epollFD int    // gnet closes it
	taskFD  int    // the edge-triggered eventfd that wakes gnet for its tasks; gnet closes it
	tasks   *int32 // atomic: not 0 from before a write to taskFD until the tasks have run
}

// findPoller returns the poller of the event loop that serves conn.
func findPoller(conn gnet.Conn) (gnetPoller, error) {
	epollFD, err := privateField[int](conn, "loop", "poller", "fd")
	if err != nil {
		return gnetPoller{}, err
	}
	taskFD, err := privateField[int](conn, "loop", "poller", "efd")
	if err != nil {
		return gnetPoller{}, err
	}
	tasks, err := privateField[int32](conn, "loop", "poller", "wakeupCall")
	if err != nil {
		return gnetPoller{}, err
	}
	return gnetPoller{epollFD: *epollFD, taskFD: *taskFD, tasks: tasks}, nil
}

// privateField follows a path of field names from the struct that root points to.
func privateField[T any](root any, path ...string) (*T, error) {
	v := reflect.ValueOf(root)
	for _, name := range path {
		parent := reflect.Indirect(v)
		if parent.Kind() != reflect.Struct {
			return nil, fmt.Errorf("unsupported gnet internals: cannot look up %s in a %s", name, v.Type())
		}
		if v = parent.FieldByName(name); !v.IsValid() {
			return nil, fmt.Errorf("unsupported gnet internals: no field %s in %s", name, parent.Type())
		}
	}
	if v.Type() != reflect.TypeFor[T]() {
		return nil, fmt.Errorf("unsupported gnet internals: %s is a %s", path[len(path)-1], v.Type())
	}
	return (*T)(v.Addr().UnsafePointer()), nil
}

// replace makes fd, which belongs to a connection of this poller, a duplicate of with.
func (p *gnetPoller) replace(fd, with int) error {
	// A registration belongs to a file and a number, so it is removed while fd is still the old
	// file. This also proves that epollFD is the instance that has the connection.
	if err := unix.EpollCtl(p.epollFD, unix.EPOLL_CTL_DEL, fd, nil); err != nil {
		return fmt.Errorf("unsupported gnet internals: descriptor %d is not its epoll instance: %w", p.epollFD, err)
	}
	if err := unix.Dup3(with, fd, unix.O_CLOEXEC); err != nil {
		return fmt.Errorf("dup3: %w", err)
	}
	if err := unix.EpollCtl(p.epollFD, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Fd: int32(fd), Events: netpoll.ReadEvents}); err != nil {
		return fmt.Errorf("epoll_ctl: %w", err)
	}
	return nil
}

// setReading pauses or resumes the read events of a socket. While paused, a reset by the peer is
// still noticed, because epoll always reports EPOLLERR and EPOLLHUP and gnet then closes. An orderly
// end is noticed when reading resumes.
func (p *gnetPoller) setReading(fd int, on bool) error {
	event := unix.EpollEvent{Fd: int32(fd)}
	if on {
		event.Events = netpoll.ReadEvents // as in gnet's own registration
	}
	if err := unix.EpollCtl(p.epollFD, unix.EPOLL_CTL_MOD, fd, &event); err != nil {
		return fmt.Errorf("pause or resume reading: epoll_ctl: %w", err)
	}
	return nil
}

// hasTasks reports whether gnet has tasks to run. Their event may already have been taken from epoll.
func (p *gnetPoller) hasTasks() bool { return atomic.LoadInt32(p.tasks) != 0 }

// rearmTasks makes epoll report taskFD again, after netio has taken its event.
func (p *gnetPoller) rearmTasks() error {
	event := unix.EpollEvent{Fd: int32(p.taskFD), Events: netpoll.ReadEvents | unix.EPOLLET | unix.EPOLLRDHUP} // as in gnet's own registration
	return unix.EpollCtl(p.epollFD, unix.EPOLL_CTL_MOD, p.taskFD, &event)
}
