package healthsocket

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

const (
	answerReady    = "ready"
	answerNotReady = "not ready"
	// answerTimeout is below the 5 s after which the image's HEALTHCHECK gives up without a message.
	answerTimeout = 3 * time.Second
	// maxAnswerBytes fits into a socket's buffer, so a peer that does not read blocks nobody.
	maxAnswerBytes = 16 << 10
	// acceptPause follows a failed accept, as when the process has no descriptor left.
	acceptPause = 100 * time.Millisecond
)

// namePrefix is the name of a socket in this pid namespace, without the pid.
func namePrefix() (string, error) {
	var namespace unix.Stat_t
	if err := unix.Stat("/proc/self/ns/pid", &namespace); err != nil {
		return "", fmt.Errorf("/proc/self/ns/pid: %w", err)
	}
	return fmt.Sprintf("@kaas-health/%d/", namespace.Ino), nil
}

// Serve answers with the result of state until stop is called. A process without the socket still
// works, so a failure is only logged.
func Serve(state func() (ready bool, reasons string), logger *slog.Logger) (stop func()) {
	listener, err := listen()
	if err != nil {
		logger.Warn("kaas health will not find this process", slog.Any("error", err))
		return func() {}
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := listener.AcceptUnix()
			switch {
			case errors.Is(err, net.ErrClosed):
				return
			case err != nil:
				time.Sleep(acceptPause)
			default:
				answer(conn, state)
			}
		}
	}()
	return func() {
		_ = listener.Close() // it has no file to remove
		<-done
	}
}

func listen() (*net.UnixListener, error) {
	prefix, err := namePrefix()
	if err != nil {
		return nil, err
	}
	return net.ListenUnix("unix", &net.UnixAddr{Name: prefix + strconv.Itoa(os.Getpid())})
}

// answer ignores errors: a peer that has gone needs no answer, and any other reports its lack.
func answer(conn *net.UnixConn, state func() (bool, string)) {
	defer conn.Close()
	text := answerReady + "\n"
	if ready, reasons := state(); !ready {
		// An abstract socket has no permissions, and the reasons name paths and topics.
		if peer, err := peerOf(conn); err != nil || peer.Uid != 0 && int(peer.Uid) != os.Geteuid() {
			reasons = "only root and the process's own user are told why"
		}
		text = answerNotReady + "\n" + reasons
	}
	_ = conn.SetDeadline(time.Now().Add(answerTimeout))
	_, _ = io.WriteString(conn, text[:min(len(text), maxAnswerBytes)])
}

func peerOf(conn *net.UnixConn) (peer *unix.Ucred, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	controlErr := raw.Control(func(fd uintptr) {
		peer, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	})
	return peer, errors.Join(controlErr, err)
}
