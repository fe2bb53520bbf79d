//go:build overload

package overload

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"kaas/e2e/process"
)

// steppedClock is a copy of the binary whose wall clock can be set while the machine's stays.
//
// libfaketime does not reach a static Go program, and time namespaces do not cover the wall clock.
// So the copy adds a constant to the seconds that time.now returns. The addition moves the
// function's epilogue over its fallback for kernels without a vDSO, which never runs.
type steppedClock struct {
	binary string
	// constantAddress is where the running process has the constant.
	constantAddress int64
}

func patchClock(t *testing.T) steppedClock {
	if runtime.GOARCH != "amd64" {
		t.Skip("the clock can be set only in a binary for amd64")
	}
	const (
		epilogue    = "\x48\x83\xc4\x10\x5d\xc3"
		fallback    = "\xb8\xe4\x00\x00\x00\x0f\x05\xbf\x01"
		addToRAX    = "\x48\x05"
		loadAddress = 0x400000
	)
	code, err := os.ReadFile(os.Getenv("KAAS_BIN"))
	process.Must(t, err)
	at := bytes.Index(code, []byte(epilogue+fallback))
	if at < 0 {
		t.Fatal("time.now has changed; take its new instructions from go tool objdump")
	}
	copy(code[at:], addToRAX+"\x00\x00\x00\x00"+epilogue)
	clock := steppedClock{filepath.Join(t.TempDir(), "kaas"), int64(loadAddress + at + len(addToRAX))}
	process.Must(t, os.WriteFile(clock.binary, code, 0o700))
	return clock
}

// setClock puts the broker's wall clock at this offset from the machine's.
func (c *container) setClock(offset time.Duration) {
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", c.Pid()), os.O_WRONLY, 0)
	process.Must(c.t, err)
	defer memory.Close()
	c.Signal(syscall.SIGSTOP)
	seconds := binary.LittleEndian.AppendUint32(nil, uint32(offset/time.Second))
	_, err = memory.WriteAt(seconds, c.clock.constantAddress)
	process.Must(c.t, err)
	c.Signal(syscall.SIGCONT)
}
