package obs

import (
	"io"
	"sync"
	"time"
)

// logWriter keeps an output that blocks, such as a file on a frozen volume or a pipe that nobody reads, from stopping the event
// loops that log. Write normally returns after the line is written, so that a crash loses none. Once a line has waited for
// logWriteWait, Write only buffers until the output has caught up.
type logWriter struct {
	out     io.Writer
	wait    time.Duration
	dropped func(lines int) // reports lines that did not fit into the buffer

	mu sync.Mutex
	// +checklocks:mu
	buffer []byte
	// written is closed when the buffer has been written; nil while no goroutine writes.
	// +checklocks:mu
	written chan struct{}
	// +checklocks:mu
	blocked bool
	// +checklocks:mu
	lost int
}

// Write never fails: there is nowhere to report an error of the log itself.
func (w *logWriter) Write(line []byte) (int, error) {
	w.mu.Lock()
	if w.blocked && len(w.buffer)+len(line) > logBufferBytes {
		w.lost++
	} else {
		w.buffer = append(w.buffer, line...)
	}
	if w.written == nil {
		w.written = make(chan struct{})
		go w.drain()
	}
	written, blocked := w.written, w.blocked
	w.mu.Unlock()
	if blocked {
		return len(line), nil
	}
	select {
	case <-written:
	case <-time.After(w.wait):
		w.mu.Lock()
		w.blocked = w.blocked || w.written == written
		w.mu.Unlock()
	}
	return len(line), nil
}

func (w *logWriter) drain() {
	w.mu.Lock()
	for len(w.buffer) > 0 {
		lines := w.buffer
		w.buffer = nil
		w.mu.Unlock()
		_, _ = w.out.Write(lines) // see Write
		w.mu.Lock()
	}
	close(w.written)
	lost := w.lost
	w.written, w.blocked, w.lost = nil, false, 0
	w.mu.Unlock()
	if lost > 0 {
		w.dropped(lost)
	}
}
