//go:build faults

package faults

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// machine runs shell scripts where the brokers are.
type machine struct {
	guest string // the address of a guest's shell; empty for this machine
}

// start runs a script and returns both of its outputs, which end when it and its children have exited.
func (m machine) start(script string) (io.ReadCloser, error) {
	if m.guest != "" {
		conn, err := net.Dial("tcp", m.guest)
		if err != nil {
			return nil, err
		}
		_, err = fmt.Fprintf(conn, "{\n%s\nexit\n} 2>&1 </dev/null\n", script)
		return conn, err
	}
	output, input, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer input.Close()
	command := exec.Command("sh", "-c", script)
	command.Stdout, command.Stderr = input, input
	if err := command.Start(); err != nil {
		return nil, err
	}
	go func() { _ = command.Wait() }() // the output tells how it went
	return output, nil
}

func (m machine) run(script string) (string, error) {
	const done = "the script has succeeded\n"
	output, err := m.start("set -e\n" + script + "\nprintf '" + done + "'")
	if err != nil {
		return "", err
	}
	defer output.Close()
	defer time.AfterFunc(patience, func() { _ = output.Close() }).Stop() // the read reports it
	all, err := io.ReadAll(output)
	text, ok := strings.CutSuffix(string(all), done)
	if err != nil || !ok {
		return "", errors.Join(fmt.Errorf("%s: %s", script, all), err)
	}
	return text, nil
}

func (m machine) writeFile(path, text string) error {
	_, err := m.run(fmt.Sprintf("cat >'%s' <<'END-OF-FILE'\n%s\nEND-OF-FILE", path, text))
	return err
}

// service keeps a program running, as the kubelet does.
type service struct {
	run           *run
	machine       machine
	name, command string

	// joins counts a broker's starts, also those within one process. duplicates counts its warnings of one node.id.
	joins, duplicates atomic.Int32
	// output has all lines, and exits the last one of each process that has exited by itself.
	output, exits transcript

	mu     sync.Mutex
	pid    string        // empty while no process runs
	exited chan struct{} // closed when that process is gone
	held   bool          // it is not to be started again yet
}

func (r *run) startService(m machine, name, command string) *service {
	s := &service{run: r, machine: m, name: name, command: command}
	log := r.createLog(name + ".log")
	r.services.Go(func() {
		for ok := true; ok; ok = pause(r.ctx, 300*time.Millisecond) {
			if err := s.runOnce(log); err != nil {
				r.abort(fmt.Errorf("%s: %w", name, err))
			}
		}
	})
	return s
}

func (s *service) runOnce(log io.Writer) error {
	lines, err := s.spawn()
	if lines == nil {
		return err
	}
	var last string
	for {
		line, err := lines.ReadString('\n')
		if err != nil {
			break
		}
		if _, err := io.WriteString(log, line); err != nil {
			return err
		}
		last = strings.TrimSpace(line)
		s.output.add(s.run.now(), last)
		if strings.Contains(line, `"msg":"joining the cluster"`) {
			s.joins.Add(1)
		}
		if strings.Contains(line, "duplicate node.id") {
			s.duplicates.Add(1)
		}
		if strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") {
			s.run.t.Errorf("%s has crashed: %s", s.name, last)
		}
		if strings.HasPrefix(line, "WARNING: DATA RACE") {
			s.run.t.Errorf("%s has a data race; its log has the report", s.name)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pid = ""
	close(s.exited)
	if !s.held && s.run.ctx.Err() == nil {
		s.exits.add(s.run.now(), last)
		s.run.trace("%s has exited by itself: %s", s.name, last)
		pause(s.run.ctx, time.Second)
	}
	return nil
}

// spawn starts the program unless it is held, and returns its output.
func (s *service) spawn() (*bufio.Reader, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.held {
		return nil, nil
	}
	output, err := s.machine.start("export KAAS_FATAL_PANICS=1; echo $$; exec " + s.command)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(s.run.ctx, func() { _ = output.Close() }) // nothing was written
	lines := bufio.NewReader(output)
	pid, err := lines.ReadString('\n')
	if err != nil {
		return nil, err
	}
	s.pid, s.exited = strings.TrimSpace(pid), make(chan struct{})
	return lines, nil
}

// signal sends a signal to the current process, if there is one.
func (s *service) signal(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pid != "" {
		_, err := s.machine.run(fmt.Sprintf("kill -%s %s || [ ! -e /proc/%[2]s ]", name, s.pid))
		s.run.check(err)
	}
}

// end sends a signal and keeps the program from starting again until resume. The channel is closed when
// the process is gone.
func (s *service) end(signal string) <-chan struct{} {
	s.mu.Lock()
	s.held = true
	exited := s.exited
	s.mu.Unlock()
	s.signal(signal)
	return exited
}

func (s *service) awaitExit(exited <-chan struct{}) {
	s.run.await(s.name+" has exited", func() error {
		select {
		case <-exited:
			return nil
		default:
			return errors.New("it still runs")
		}
	})
}

func (s *service) resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held = false
}

// pause waits for some time and reports whether the context is still live.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
