package healthsocket

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// These errors of Check do not pass by waiting.
var (
	ErrSeveral   = errors.New("several brokers or operators run here")
	ErrNoProcess = errors.New("there is no process")
)

// Check returns nil if the process is ready. With pid 0 it asks the only one in this pid namespace.
func Check(pid int) error {
	prefix, err := namePrefix()
	if err != nil {
		return err
	}
	if pid == 0 {
		if pid, err = onlyProcess(prefix); err != nil {
			return err
		}
	}
	text, err := ask(prefix, pid)
	if errors.Is(err, syscall.ECONNREFUSED) {
		// Signal 0 only asks whether the process exists.
		if errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
			return fmt.Errorf("%w %d; if the broker has ended, its log says why", ErrNoProcess, pid)
		}
		return fmt.Errorf("process %d is not a running broker or operator", pid)
	}
	if err != nil {
		return fmt.Errorf("process %d does not answer: %w", pid, err)
	}
	switch status, reasons, _ := strings.Cut(text, "\n"); status {
	case answerReady:
		return nil
	case answerNotReady:
		return fmt.Errorf("not ready: %s", strings.ReplaceAll(reasons, "\n", "; "))
	}
	return fmt.Errorf("process %d closed the connection without an answer", pid)
}

func ask(prefix string, pid int) (string, error) {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: prefix + strconv.Itoa(pid)})
	if err != nil {
		return "", err
	}
	defer conn.Close()
	// Any process can take any name in the abstract namespace.
	peer, err := peerOf(conn)
	if err != nil {
		return "", err
	}
	if int(peer.Pid) != pid {
		return "", fmt.Errorf("its socket belongs to process %d", peer.Pid)
	}
	if err := conn.SetDeadline(time.Now().Add(answerTimeout)); err != nil {
		return "", err
	}
	text, err := io.ReadAll(io.LimitReader(conn, maxAnswerBytes))
	return string(text), err
}

func onlyProcess(prefix string) (int, error) {
	pids, err := processes(prefix)
	switch {
	case err != nil:
		return 0, err
	case len(pids) == 0:
		return 0, errors.New("no broker or operator runs here; " +
			"run kaas health in its container, or ask /readyz on its http.address")
	case len(pids) > 1:
		return 0, fmt.Errorf("%w, with the process ids %v; name one: kaas health PID", ErrSeveral, pids)
	}
	return pids[0], nil
}

// processes returns the pids in the names of the sockets, sorted.
func processes(prefix string) ([]int, error) {
	table, err := os.Open("/proc/net/unix")
	if err != nil {
		return nil, err
	}
	defer table.Close()
	var pids []int
	lines := bufio.NewScanner(table)
	for lines.Scan() {
		_, rest, _ := strings.Cut(lines.Text(), " "+prefix)
		if pid, err := strconv.Atoi(rest); err == nil {
			pids = append(pids, pid)
		}
	}
	slices.Sort(pids)
	// An accepted connection has the name of its listener.
	return slices.Compact(pids), lines.Err()
}
