package serde

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/contain"
	"kaas/internal/limits"
)

// answers remembers for registryRetry what the registry has said, also a failure. Unlike a schema,
// such an answer can change.
type answers[K comparable, V any] struct {
	mu sync.Mutex
	// +checklocks:mu
	byQuestion map[K]*answer[V]
}

// answer may be read once done is closed.
type answer[V any] struct {
	done    chan struct{}
	value   V
	err     error
	expires time.Time
	// overdue is set when a caller has given up. A registry that hangs then delays nobody else.
	overdue atomic.Bool
}

func (a *answer[V]) isDone() bool {
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}

// get asks in the background, so that the answer to a caller that gives up serves the next one.
func (m *answers[K, V]) get(
	ctx context.Context, r *Registry, question K, ask func(context.Context) (V, error),
) (value V, _ error) {
	a, isNew := m.entry(question)
	if isNew {
		go a.complete(r, ask)
	}
	if !a.overdue.Load() {
		select {
		case <-a.done:
		case <-ctx.Done():
			a.overdue.Store(true)
		}
	}
	if !a.isDone() {
		return value, errNoAnswer
	}
	return a.value, a.err
}

func (m *answers[K, V]) entry(question K) (_ *answer[V], isNew bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if a := m.byQuestion[question]; a != nil && (!a.isDone() || time.Now().Before(a.expires)) {
		return a, false
	}
	if m.byQuestion == nil || len(m.byQuestion) >= registryAnswers {
		m.byQuestion = map[K]*answer[V]{}
	}
	a := &answer[V]{done: make(chan struct{})}
	m.byQuestion[question] = a
	return a, true
}

func (a *answer[V]) complete(r *Registry, ask func(context.Context) (V, error)) {
	defer close(a.done)
	ctx, cancel := context.WithTimeout(context.Background(), limits.RegistryTimeout)
	defer cancel()
	select {
	case r.asking <- struct{}{}:
		a.err = contain.Console.Run(r.logger, func() (err error) {
			a.value, err = ask(ctx)
			return err
		})
		<-r.asking
	case <-ctx.Done():
		a.err = errNoAnswer
	}
	a.expires = time.Now().Add(registryRetry)
}
