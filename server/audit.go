package server

import (
	"context"
	"strings"

	"kaas/auth/audit"
	"kaas/meta/config"
)

// startAudit returns nil without audit.log.enable. It must come before what serves requests, so
// that it stops after them.
func (s *Server) startAudit() *audit.Log {
	if !s.config.AuditLogEnable {
		return nil
	}
	log := audit.Start(s.logger, publicConfig)
	s.onStop("the audit log", func(context.Context) error { log.Close(); return nil })
	return log
}

// publicConfig reports whether a key is known not to be a password. The value of an unknown key is
// hidden, because the key may be a misspelt password key.
func publicConfig(name string) bool {
	if rest, ok := strings.CutPrefix(name, "listener.name."); ok {
		_, name, _ = strings.Cut(rest, ".")
	}
	for _, key := range []*config.Key{config.BrokerKey(name), config.TopicKey(name), config.GroupKeys.Key(name), config.ClientMetricsKeys.Key(name)} {
		if key != nil {
			return !key.Sensitive()
		}
	}
	return false
}
