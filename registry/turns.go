package registry

import (
	"context"
	"sync"
)

// turns lets this broker's registrations for one subject go one after the other. Each that is
// committed would make the checks of all the others stale.
type turns struct {
	mu sync.Mutex
	// +checklocks:mu
	bySubject map[string]*turn
}

type turn struct {
	taken chan struct{}
	// requests have the turn or wait for it. The lock of turns guards the count.
	requests int
}

// holding runs work in the subject's turn.
func (t *turns) holding(ctx context.Context, subject string, work func() error) error {
	taken := t.count(subject, 1)
	defer t.count(subject, -1)
	if err := enter(ctx, taken); err != nil {
		return unavailable(err)
	}
	defer func() { <-taken }()
	return work()
}

func (t *turns) count(subject string, more int) chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	own := t.bySubject[subject]
	if own == nil {
		own = &turn{taken: make(chan struct{}, 1)}
		t.bySubject[subject] = own
	}
	own.requests += more
	if own.requests == 0 {
		delete(t.bySubject, subject)
	}
	return own.taken
}
