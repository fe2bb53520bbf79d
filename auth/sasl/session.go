package sasl

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"kaas/auth/scram"
	"kaas/internal/budget"
)

// API keys that a connection may send before it is authenticated.
const (
	HandshakeKey    = 17
	AuthenticateKey = 36
	apiVersionsKey  = 18
)

// minReauthentication is KafkaChannel.MIN_REAUTH_INTERVAL_ONE_SECOND_NANOS.
const minReauthentication = time.Second

// Mechanisms is what the sessions of a listener share. Immutable.
type Mechanisms struct {
	// Enabled are sasl.enabled.mechanisms.
	Enabled   []string
	Directory scram.Directory
	Secret    *scram.Secret
	// MaxReauthOf has connections.max.reauth.ms of each mechanism; 0: for ever.
	MaxReauthOf map[string]time.Duration
	// PlainUsers log in by PLAIN beside those of Directory. It may be nil.
	PlainUsers *PlainUsers
	// Bearer must be set for OAUTHBEARER.
	Bearer *Bearer
	// Refusal, if set, says why a principal may not log in although it has proved who it is.
	Refusal func(principal string) error
	// Memory counts the logins in progress, and Logger gets their panics. Both may be nil.
	Memory *budget.Share
	Logger *slog.Logger

	// OfListener, if set, returns the current mechanisms of a listener, and Listener is the one
	// that these are of. Without it all listeners have the same.
	OfListener func(name string) *Mechanisms
	Listener   string
}

// For returns the current mechanisms of a listener.
func (m *Mechanisms) For(listener string) *Mechanisms {
	if m.OfListener == nil {
		return m
	}
	return m.OfListener(listener)
}

type phase uint8

const (
	beforeHandshake phase = iota
	exchanging            // the handshake chose a mechanism
	verifying             // another goroutine checks a password or a token
	authenticated
	failed
)

// Session is one connection's authentication. The zero value is of a connection
// that must authenticate; a nil *Session is of one that need not.
type Session struct {
	mechanisms *Mechanisms
	phase      phase
	// raw: the handshake was v0, tokens travel as frames without a header.
	raw       bool
	mechanism string
	exchange  exchange
	principal string
	expires   time.Time // zero: never
	restarted time.Time // when it last began to authenticate again
	// deadline ends a connection that does not log in, and cancel its verification.
	deadline *time.Timer
	cancel   *context.CancelFunc
	// heldBytes is what the login in progress has taken of Mechanisms.Memory.
	heldBytes atomic.Int64
	// verdict is the result of a Step that Settle has not applied. Only the atomic fields are shared.
	verdict atomic.Pointer[verdict]
}

// NewSession begins.
func NewSession(m *Mechanisms) *Session { return &Session{mechanisms: m} }

// Rejected returns the session of a connection that was refused before it sent anything.
func Rejected() *Session { return &Session{phase: failed} }

// Errors of what a connection may not do. The connection closes.
var (
	errUnexpected = errors.New("unexpected request during SASL authentication")
	errExpired    = errors.New("the connection did not authenticate again before its token or connections.max.reauth.ms expired")
	errEnded      = errors.New("authentication has failed")
)

// Check says whether a request may be handled now.
func (s *Session) Check(key int16, now time.Time) error {
	if s == nil {
		return nil
	}
	switch s.phase {
	case authenticated:
		if !s.expires.IsZero() && now.After(s.expires) && !s.mayRestart(key, now) {
			return errExpired
		}
		return nil
	case beforeHandshake:
		if key == apiVersionsKey || key == HandshakeKey {
			return nil
		}
	case exchanging:
		if key == AuthenticateKey {
			return nil
		}
	case failed:
		return errEnded
	}
	return fmt.Errorf("%w: API key %d", errUnexpected, key)
}

// Raw says whether the next frame is a token without a request header.
func (s *Session) Raw() bool { return s != nil && s.raw && s.phase == exchanging }

// Failed says whether everything that still comes is to be thrown away.
func (s *Session) Failed() bool { return s != nil && s.phase == failed }

// Pending says whether the connection has not authenticated yet.
func (s *Session) Pending() bool { return s != nil && s.principal == "" }

func (s *Session) mayRestart(key int16, now time.Time) bool {
	return key == HandshakeKey && !s.expires.IsZero() && now.Sub(s.restarted) >= minReauthentication
}

// HandshakeResult is the answer to a SaslHandshake.
type HandshakeResult uint8

// What a handshake may come to.
const (
	Chosen       HandshakeResult = iota
	NotEnabled                   // UNSUPPORTED_SASL_MECHANISM, and the connection closes
	IllegalState                 // ILLEGAL_SASL_STATE: there is nothing to authenticate
)

// Enabled lists the mechanisms; nil for a connection that need not authenticate.
func (s *Session) Enabled() []string {
	if s == nil {
		return nil
	}
	return s.mechanisms.Enabled
}

// Handshake chooses a mechanism. An authenticated connection begins again when
// its session expires, at most once a second and with the same mechanism.
func (s *Session) Handshake(version int16, mechanism string, now time.Time) HandshakeResult {
	if s == nil || s.phase == authenticated && !s.mayRestart(HandshakeKey, now) || s.phase == exchanging || s.phase == verifying {
		return IllegalState
	}
	again := s.phase == authenticated
	if again {
		s.restarted = now
	}
	s.mechanisms = s.mechanisms.For(s.mechanisms.Listener) // its users may have changed
	s.exchange = s.mechanisms.newExchange(mechanism)
	if s.exchange == nil || !slices.Contains(s.mechanisms.Enabled, mechanism) || again && mechanism != s.mechanism {
		s.phase, s.exchange = failed, nil
		return NotEnabled
	}
	s.phase, s.raw, s.mechanism = exchanging, version == 0, mechanism
	return Chosen
}

// MayAuthenticate says whether a SaslAuthenticate is expected; if not, Kafka
// answers ILLEGAL_SASL_STATE.
func (s *Session) MayAuthenticate() bool { return s != nil && s.phase == exchanging }

// Principal is "" before the first authentication.
func (s *Session) Principal() string { return s.principal }

// Reauthenticated says whether the connection has begun to authenticate a second time.
func (s *Session) Reauthenticated() bool { return !s.restarted.IsZero() }
