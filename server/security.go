package server

import (
	"context"

	"kaas/auth"
	"kaas/auth/audit"
	"kaas/auth/oauth"
	"kaas/auth/sasl"
	"kaas/auth/scram"
	"kaas/kube"
)

// startUsers loads the directory in which logins, ACLs and quotas are looked up.
func (s *Server) startUsers(ctx context.Context) (err error) {
	s.users = auth.EmptyDirectory()
	options := auth.DirectoryOptions{Store: s.resources, Logger: s.logger, IndexResources: s.config.AllowEveryoneIfNoACLFound}
	options.Changed = s.quotas.Refresh
	options.NoAuthorizer = !s.config.EnforcesACLs()
	if s.reconcilers != nil {
		s.reconcilers.Keys = kube.NewSecretKeys(s.resources, s.logger)
		options.Keys = s.reconcilers.Keys
	}
	if s.users, err = s.mode.openUsers(ctx, options); err != nil {
		return err
	}
	s.onStop("the user directory", func(context.Context) error { s.users.Close(); return nil })
	return s.startLogins()
}

// startLogins reads the SASL settings of the listeners.
func (s *Server) startLogins() error {
	l := &logins{secret: scram.NewSecret(), bearers: map[string]*sasl.Bearer{}, validators: map[string]*oauth.Validator{}}
	s.onStop("the logins", func(context.Context) error { l.close(); return nil })
	s.logins.Store(l)
	return s.loadLogins(l)
}

// quotasOf is what a user's resource says. It is first asked by a connection, when
// the directory is there.
func (s *Server) quotasOf(user string) (quotas map[string]float64, known bool) {
	if account := s.users.Account(user); account != nil {
		return account.QuotasInForce(), true
	}
	return nil, false
}

// authorizer is what authorizer.class.name says.
func (s *Server) authorizer(auditLog *audit.Log) auth.Authorizer {
	if !s.config.EnforcesACLs() {
		return auth.AllowAll{}
	}
	superUsers := append(s.config.SuperUserList(), mirrorPrincipal)
	authorizer := auth.NewStandardAuthorizer(s.users, superUsers, s.config.AllowEveryoneIfNoACLFound)
	authorizer.OnDenial(newDenialMetrics(s.registry, s.logger))
	authorizer.OnDenial(auditLog.Denied)
	authorizer.OnDenial(s.console.denials.Add)
	return authorizer
}

// saslMechanisms is how clients log in; nil when no listener asks them to.
func (s *Server) saslMechanisms() *sasl.Mechanisms {
	if !s.config.Authenticates() {
		return nil
	}
	return &sasl.Mechanisms{OfListener: s.logins.Load().ofListener}
}
