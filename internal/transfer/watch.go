package transfer

import (
	"net/http"
	"sync"
	"time"
)

const (
	// Patience is how long a client may take for a body while others need its memory.
	Patience = 2 * time.Second
	// watchInterval is how often the memory of a client that has taken longer is looked at.
	watchInterval = 100 * time.Millisecond
)

// WatchResponse makes the writes to w fail once Patience has passed and isNeeded is true. The handler
// calls stop before it returns.
func WatchResponse(w http.ResponseWriter, r *http.Request, isNeeded func() bool) (stop func()) {
	if r.ContentLength != 0 && r.Method != http.MethodPost && r.Method != http.MethodPut {
		// Nobody has read this body. To keep the connection, the first write would wait for it.
		w.Header().Set("Connection", "close")
	}
	watching := startWatch(Patience, isNeeded, func() {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now()) // as in interruptRead
	})
	return func() { watching.stop() }
}

func interruptRead(w http.ResponseWriter) {
	// It fails only if the client has gone, or for a writer without a connection.
	_ = http.NewResponseController(w).SetReadDeadline(time.Now())
}

type watch struct {
	isNeeded  func() bool
	interrupt func()

	mu sync.Mutex
	// timer is nil after stop.
	// +checklocks:mu
	timer *time.Timer
	// +checklocks:mu
	interrupted bool
}

func startWatch(patience time.Duration, isNeeded func() bool, interrupt func()) *watch {
	w := &watch{isNeeded: isNeeded, interrupt: interrupt}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = time.AfterFunc(patience, w.look)
	return w
}

func (w *watch) look() {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.timer == nil:
	case w.isNeeded():
		w.interrupted = true
		w.interrupt()
	default:
		w.timer.Reset(watchInterval)
	}
}

func (w *watch) stop() (interrupted bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer.Stop()
	w.timer = nil
	return w.interrupted
}
