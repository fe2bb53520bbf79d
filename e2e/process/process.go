package process

import (
	"os/exec"
	"sync"
	"syscall"
	"testing"
	"time"

	"kaas/internal/loopback"
)

// Process is a program that was started.
type Process struct {
	Said  *Tail // both of its outputs
	run   *exec.Cmd
	ended chan struct{}
}

// Start starts a program in a directory ("": this one). It ends with [Process.Kill], or with this process.
func Start(dir, program string, arguments ...string) (*Process, error) {
	p := &Process{Said: &Tail{}, run: exec.Command(program, arguments...), ended: make(chan struct{})}
	p.run.Dir, p.run.Stdout, p.run.Stderr = dir, p.Said, p.Said
	p.run.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := p.run.Start(); err != nil {
		return nil, err
	}
	go func() {
		_ = p.run.Wait() // it is killed
		close(p.ended)
	}()
	return p, nil
}

// Kill ends the program and waits until it is gone.
func (p *Process) Kill() {
	_ = p.run.Process.Kill() // it may have ended
	<-p.ended
}

// Stop sends SIGTERM, waits until the program is gone and returns its exit code. After a minute
// it kills the program, and the code is -1.
func (p *Process) Stop() int {
	_ = p.run.Process.Signal(syscall.SIGTERM) // it may have ended
	select {
	case <-p.ended:
	case <-time.After(time.Minute):
		p.Kill()
	}
	return p.run.ProcessState.ExitCode()
}

// Ended is closed when the program is gone.
func (p *Process) Ended() <-chan struct{} { return p.ended }

// Loopback is the host of all programs that this process starts, and nobody else's.
var Loopback = loopback.RandomHost()

// FreeAddress is an address of [Loopback], host:port, that a program can listen on later.
func FreeAddress() (string, error) { return loopback.FreeAddress(Loopback) }

// Tail keeps the last 64 KiB that were written to it.
type Tail struct {
	mu   sync.Mutex
	kept []byte // guarded by mu
}

const tailBytes = 64 << 10

func (w *Tail) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.kept = append(w.kept, p...)
	if excess := len(w.kept) - tailBytes; excess > 0 {
		w.kept = append(w.kept[:0], w.kept[excess:]...)
	}
	return len(p), nil
}

func (w *Tail) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return string(w.kept)
}

// Must fails the test for an error.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Eventually waits for what another process does; it fails after a long time only.
func Eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	end := time.Now().Add(time.Minute)
	for !condition() {
		if time.Now().After(end) {
			t.Fatalf("not after a minute: %s", what)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// Signal sends a signal to the program.
func (p *Process) Signal(signal syscall.Signal) error { return p.run.Process.Signal(signal) }

// Pid returns the id of the process.
func (p *Process) Pid() int { return p.run.Process.Pid }
