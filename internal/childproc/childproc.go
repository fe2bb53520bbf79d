// Package childproc starts the child processes of tests and benchmarks so that they end with this
// process, and no sooner.
package childproc

import (
	"os/exec"
	"runtime"
	"sync"
	"syscall"
)

// starter is a thread that lives as long as this process. A child's death signal is sent when the
// thread that started it ends, and a thread ends with its goroutine when that has locked it, as the
// senders of paced loads do.
var starter = sync.OnceValue(func() chan<- func() {
	work := make(chan func())
	go func() {
		runtime.LockOSThread()
		for start := range work {
			start()
		}
	}()
	return work
})

// Start is command.Start for a child that is killed when this process ends. It replaces the
// command's SysProcAttr.
func Start(command *exec.Cmd) error {
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	started := make(chan error, 1)
	starter() <- func() { started <- command.Start() }
	return <-started
}
