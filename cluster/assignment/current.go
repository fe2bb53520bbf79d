package assignment

import (
	"sync"
	"sync/atomic"
)

// current publishes the newest state. It implements Current and Changed of Log.
type current struct {
	state atomic.Pointer[State] // writer: mu

	mu sync.Mutex
	// +checklocks:mu
	changed chan struct{} // nil: nobody waits
}

var alreadyChanged = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// Current implements Log.
func (c *current) Current() *State { return c.state.Load() }

// Changed implements Log. For a version above the current one, the channel may be closed early.
func (c *current) Changed(version int64) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state.Load().Version > version {
		return alreadyChanged
	}
	if c.changed == nil {
		c.changed = make(chan struct{})
	}
	return c.changed
}

func (c *current) publish(state *State) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state.Swap(state) != state && c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
}
