package sasl

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kaas/auth"
	"kaas/auth/scram"
	"kaas/internal/contain"
	"kaas/internal/limits"
)

// Result is the server's reaction to one message of a mechanism.
type Result struct {
	Answer []byte
	// Done says that the connection is authenticated, for LifetimeMs. 0 is for ever.
	Done       bool
	LifetimeMs int64
	Principal  string
	// Err says that it never will be. Tell the client Message, and close the connection.
	Err     error
	Message string
	// Refusal is why the client gets an error challenge. Err follows only if the client answers it.
	Refusal error
}

// verdict is an outcome with what it means for the session.
type verdict struct {
	Result
	expires time.Time
	next    exchange
}

// Step takes a message and calls respond once: before it returns, or on another goroutine if a
// password or a token has to be verified. Call Settle before the session's next use. now is the
// time of the message.
func (s *Session) Step(message []byte, now time.Time, respond func(Result)) {
	o, judge := s.step(message), s.judge()
	if o.verify != nil && o.queue.pending.Add(1) > o.queue.maxPending {
		o.queue.pending.Add(-1)
		o = outcome{err: ErrBusy}
	}
	if o.verify == nil {
		v := judge(o, now)
		if v.Done || v.Err != nil {
			s.release(s.mechanisms)
		}
		s.verdict.Store(v)
		respond(v.Result)
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), limits.LoginTimeout)
	s.phase, s.cancel = verifying, &cancel
	mechanisms := s.mechanisms
	go func() {
		defer cancel()
		v := judge(mechanisms.verify(ctx, o, now), now)
		s.release(mechanisms)
		o.queue.pending.Add(-1)
		s.verdict.Store(v)
		respond(v.Result)
	}()
}

// verify fails only this login if checking its password or token panics.
func (m *Mechanisms) verify(ctx context.Context, pending outcome, now time.Time) (result outcome) {
	err := contain.Request.Run(m.Logger, func() error {
		result = pending.verify(ctx, now)
		return nil
	}, "listener", m.Listener)
	if err != nil {
		return outcome{err: err}
	}
	return result
}

// Settle applies the result of the last Step if it is there, and reports whether that
// authenticated the connection.
func (s *Session) Settle() (done bool) {
	return s != nil && s.phase != authenticated && s.settle()
}

func (s *Session) settle() (done bool) {
	v := s.verdict.Swap(nil)
	switch {
	case v == nil:
		return false
	case v.Err != nil:
		s.phase, s.exchange = failed, nil
	case v.Done:
		s.phase, s.exchange, s.principal, s.expires = authenticated, nil, v.Principal, v.expires
	case v.next != nil:
		s.phase, s.exchange = exchanging, v.next
	}
	return v.Done
}

func (s *Session) step(message []byte) outcome {
	limit := limits.PasswordMessageBytes
	if s.mechanism == MechanismOAuthBearer {
		limit = limits.BearerMessageBytes
	}
	if len(message) > limit {
		return outcome{err: fmt.Errorf("%s: the message has %d bytes; at most %d are allowed", s.mechanism, len(message), limit)}
	}
	if !s.hold(len(message)) {
		return outcome{err: ErrBusy}
	}
	return s.exchange.step(message)
}

// judge returns a function that any goroutine may call.
func (s *Session) judge() func(outcome, time.Time) *verdict {
	mechanism, previous, deadline := s.mechanism, s.principal, s.deadline
	maxReauth := s.mechanisms.MaxReauthOf[mechanism]
	message := failureMessage(mechanism)
	refusal := s.mechanisms.Refusal
	if _, challenged := s.exchange.(refusedToken); challenged {
		message = invalidToken
	}
	return func(o outcome, now time.Time) *verdict {
		principal := auth.UserPrefix + o.user
		if o.user != "" && previous != "" && principal != previous {
			o.err = fmt.Errorf("%w: it re-authenticates as %.100q but was %.100q", scram.ErrFailed, principal, previous)
		}
		if o.err != nil {
			return &verdict{Result: Result{Err: o.err, Message: message}}
		}
		if o.user != "" && refusal != nil {
			if err := refusal(principal); err != nil {
				return &verdict{Result: Result{Err: err, Message: "Authentication failed: " + err.Error()}}
			}
		}
		v := &verdict{Result: Result{Answer: o.answer, Done: o.user != "", Principal: principal}, next: o.next}
		if refused, ok := o.next.(refusedToken); ok {
			v.Refusal = refused.cause
		}
		if !v.Done {
			return v
		}
		if deadline != nil {
			deadline.Stop()
		}
		if v.expires = o.expires; maxReauth > 0 && (v.expires.IsZero() || now.Add(maxReauth).Before(v.expires)) {
			v.expires = now.Add(maxReauth)
		}
		if !v.expires.IsZero() {
			// A token names a time of the wall clock, but the client is told a duration.
			v.expires = now.Add(v.expires.Sub(now))
			v.LifetimeMs = max(1, v.expires.Sub(now).Milliseconds())
		}
		return v
	}
}

func failureMessage(mechanism string) string {
	if mechanism == MechanismPlain {
		return "Authentication failed: Invalid username or password"
	}
	return "Authentication failed during authentication due to invalid credentials with SASL mechanism " + mechanism
}

var errLoginTimeout = errors.New("the client did not log in within " + limits.LoginTimeout.String())

// LimitLogin calls expire, on another goroutine, unless the connection logs in within the timeout.
func (s *Session) LimitLogin(timeout time.Duration, expire func(error)) {
	s.deadline = time.AfterFunc(timeout, func() { expire(errLoginTimeout) })
}

// Close drops what is still to be done for a connection that has closed.
func (s *Session) Close() {
	if s == nil {
		return
	}
	s.release(s.mechanisms)
	if s.deadline != nil {
		s.deadline.Stop()
	}
	if s.cancel != nil {
		(*s.cancel)()
	}
}
