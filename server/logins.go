package server

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kaas/auth/oauth"
	"kaas/auth/sasl"
	"kaas/auth/scram"
	"kaas/internal/clock"
	"kaas/meta/config"
	"kaas/meta/jaas"
)

// logins holds the SASL mechanisms of each listener.
type logins struct {
	secret *scram.Secret
	// current is by listener name. The map is replaced, never changed.
	current atomic.Pointer[map[string]*sasl.Mechanisms]

	mu sync.Mutex
	// bearers is by listener name. Their settings do not change at run time.
	// +checklocks:mu
	bearers map[string]*sasl.Bearer
	// validators are those of bearers.
	// +checklocks:mu
	validators map[string]*oauth.Validator
}

func (l *logins) ofListener(name string) *sasl.Mechanisms { return (*l.current.Load())[name] }

// validatorsOf returns the validators of those listeners that have OAUTHBEARER at the moment.
func (l *logins) validatorsOf(listeners []string) (validators []*oauth.Validator) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range listeners {
		if slices.Contains(l.ofListener(name).Enabled, sasl.MechanismOAuthBearer) {
			validators = append(validators, l.validators[name])
		}
	}
	return validators
}

func (l *logins) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, validator := range l.validators {
		validator.Close()
	}
}

// reloadLogins applies a dynamic change of the sasl.* keys to the logins that begin afterwards.
func (s *Server) reloadLogins() {
	l := s.logins.Load()
	if l == nil {
		return // the start has not come that far, and will read the change itself
	}
	if err := s.loadLogins(l); err != nil {
		s.logger.Warn("cannot apply the new SASL settings; the previous ones stay in force", "error", err)
	}
}

func (s *Server) loadLogins(l *logins) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := map[string]*sasl.Mechanisms{}
	for _, listener := range s.config.Listeners {
		if !listener.Authenticates() {
			continue
		}
		m, err := s.mechanismsOf(l, listener.Name)
		if err != nil {
			return fmt.Errorf("listener %s: %w", listener.Name, err)
		}
		next[listener.Name] = m
	}
	l.current.Store(&next)
	return nil
}

// +checklocks:l.mu
func (s *Server) mechanismsOf(l *logins, listener string) (m *sasl.Mechanisms, err error) {
	const jaasKey = "sasl.jaas.config"
	settings := s.config.ForListener(listener)
	m = &sasl.Mechanisms{Enabled: settings.List("sasl.enabled.mechanisms"), Directory: s.users, Secret: l.secret,
		MaxReauthOf: map[string]time.Duration{}, OfListener: l.ofListener, Listener: listener}
	m.Memory, m.Logger = s.memory.Connections, s.logger
	m.Refusal = s.users.Refusal
	for _, mechanism := range m.Enabled {
		own := settings.ForMechanism(mechanism)
		m.MaxReauthOf[mechanism] = clock.FromMillis(own.Int("connections.max.reauth.ms"))
		if mechanism == sasl.MechanismPlain {
			m.PlainUsers, err = sasl.ParsePlainUsers(own.Get(jaasKey))
		} else {
			err = sasl.CheckJAAS(mechanism, own.Get(jaasKey))
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", own.KeyName(jaasKey), err)
		}
	}
	if slices.Contains(m.Enabled, sasl.MechanismOAuthBearer) && l.bearers[listener] == nil {
		own := settings.ForMechanism(sasl.MechanismOAuthBearer)
		entry, err := jaas.Parse(own.Get(jaasKey))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", own.KeyName(jaasKey), err)
		}
		options := oauthOptions(own)
		options.JAASOptions, options.Logger = entry.Options, s.logger.With("listener", listener)
		validator, err := oauth.Start(options)
		if err != nil {
			return nil, err
		}
		l.bearers[listener], l.validators[listener] = sasl.NewBearer(validator), validator
		s.certificates.Watch("oauth "+listener, validator.Certificates)
	}
	m.Bearer = l.bearers[listener]
	return m, nil
}

func oauthOptions(c config.ListenerConfig) oauth.Options {
	const prefix, jwks = "sasl.oauthbearer.", "sasl.oauthbearer.jwks.endpoint."
	return oauth.Options{
		URL: c.Get(jwks + "url"), CAFile: c.Get(jwks + "ca.location"), TokenFile: c.Get(jwks + "token.location"),
		Refresh: clock.FromMillis(c.Int(jwks + "refresh.ms")),
		Backoff: clock.FromMillis(c.Int(jwks + "retry.backoff.ms")), MaxBackoff: clock.FromMillis(c.Int(jwks + "retry.backoff.max.ms")),
		Issuer: c.Get(prefix + "expected.issuer"), AnyIssuer: c.Bool(prefix + "allow.unverified.issuer"),
		Audiences: c.List(prefix + "expected.audience"), AnyAudience: c.Bool(prefix + "allow.unverified.audience"),
		SubjectClaim: c.Get(prefix + "sub.claim.name"), ScopeClaim: c.Get(prefix + "scope.claim.name"),
		ClockSkew: time.Duration(c.Int(prefix+"clock.skew.seconds")) * time.Second,
	}
}
