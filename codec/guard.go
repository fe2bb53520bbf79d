package codec

import (
	"fmt"
	"log/slog"
	"runtime"
	"sync/atomic"
	"time"

	"kaas/internal/contain"
)

// Request.life rises by lifeStep whenever the request ends or returns to dispatch.
const (
	lifeAbandoned = 1
	lifeStep      = 2
)

// Guard contains a panic in the work for one request. Requests are pooled, so it keeps what it
// needs to know, and touches the request only if that has not ended since.
type Guard struct {
	request *Request
	api     *API
	session *Session
	answers *AnswerBudget
	life    *atomic.Uint64
	began   uint64
}

// Guard is used as "defer r.Guard().Recover(logger)" by the request's owner. It does not allocate.
func (r *Request) Guard() Guard {
	return Guard{r, r.API, r.Session, r.Answers, r.life, r.life.Load()}
}

// Ended reports whether the request has ended, or returned to dispatch, since the guard was made.
func (g Guard) Ended() bool { return g.life.Load()|lifeAbandoned != g.began|lifeAbandoned }

// Recover must be deferred. After a panic it closes the connection unless the request was answered,
// so that the client does not wait for this response and for all behind it.
func (g Guard) Recover(logger *slog.Logger) {
	if cause := recover(); cause != nil {
		g.fail(g.Recovered(logger, cause))
	}
}

// Recovered counts and logs a panic, for a caller that recovers and ends the request itself.
func (g Guard) Recovered(logger *slog.Logger, cause any) error {
	return fmt.Errorf("%s: %w", g.api.Name, contain.Request.Recovered(logger, cause, "api", g.api.Name))
}

func (g Guard) fail(err error) {
	if !g.life.CompareAndSwap(g.began&^lifeAbandoned, g.began|lifeAbandoned) {
		return
	}
	if g.api.Class != TwoPhase || g.answers == nil || g.answers.Evict == nil {
		g.request.Fail(err)
		return
	}
	// A two-phase handler may have passed the request to other goroutines. Recycling its frame
	// under them could put another client's bytes into a log. Only the garbage collector knows
	// when they are done with it.
	g.answers.Evict(g.session, &FailedError{err})
	runtime.SetFinalizer(g.request, func(r *Request) {
		if r.open {
			r.Fail(err)
		}
	})
	collectSoon()
}

var collectionDue atomic.Bool

// collectSoon frees abandoned requests on an idle broker too, with at most one collection a second.
func collectSoon() {
	if collectionDue.CompareAndSwap(false, true) {
		time.AfterFunc(time.Second, func() {
			collectionDue.Store(false)
			runtime.GC()
		})
	}
}

// Guarded returns a function that runs a handler under the request's Guard, for a worker.
func Guarded(r *Request, logger *slog.Logger, handle func(*Request)) func() {
	return func() {
		defer r.Guard().Recover(logger)
		handle(r)
	}
}
