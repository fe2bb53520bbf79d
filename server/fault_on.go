//go:build guardtest

package server

import (
	"os"
	"slices"
	"strings"
	"syscall"

	"kaas/internal/bufpool"
	"kaas/netio"
)

// faulty makes the hot path worse in the way that KAAS_GUARD_FAULT names, once
// for each request: the regression guard's own tests show that it notices.
// Only builds with the tag guardtest hold this.
func faulty(h netio.Handler) netio.Handler {
	fault := os.Getenv("KAAS_GUARD_FAULT")
	known := append([]string{"copy", "allocation", "syscall", "write"}, diskFaults...)
	if fault != "" && !slices.Contains(known, fault) {
		panic("KAAS_GUARD_FAULT is " + fault + "; allowed values are " + strings.Join(known, ", "))
	}
	return &faultyHandler{h, fault, make([]byte, 1<<20)}
}

type faultyHandler struct {
	netio.Handler
	fault   string
	scratch []byte // loops write it at the same time: nobody reads it
}

//lint:ignore U1000 it is only written, so that the allocation cannot stay on the stack
var kept []byte

func (f *faultyHandler) OnFrame(c *netio.Conn, frame *bufpool.Buf) error {
	switch f.fault {
	case "copy":
		copy(f.scratch, frame.B)
	case "allocation":
		kept = make([]byte, 32)
	case "syscall":
		_ = syscall.Getppid()
	case "write":
		_, _ = syscall.Write(-1, nil) // the call counts, not its error
	}
	return f.Handler.OnFrame(c, frame)
}
