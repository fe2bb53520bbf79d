package server

import (
	"context"
	"crypto/tls"
	"sync/atomic"

	"kaas/auth/tlsconfig"
	"kaas/meta/config"
)

// tlsListeners holds the configurations of the SSL and SASL_SSL listeners by name. It is empty
// until the network starts; dynamic configuration can change before that.
type tlsListeners struct {
	byName atomic.Pointer[map[string]*tlsconfig.Listener]
}

func (t *tlsListeners) all() map[string]*tlsconfig.Listener {
	if byName := t.byName.Load(); byName != nil {
		return *byName
	}
	return nil
}

// watchCertificates comes before the steps that load certificates, each of which adds its own.
func (s *Server) watchCertificates(context.Context) error {
	s.onStop("the watch of certificates", s.certificates.Start(s.registry))
	if s.kubernetes != nil {
		s.certificates.Watch("kubernetes", s.kubernetes.Certificates())
	}
	return nil
}

// startTLS reads the stores. It runs after the dynamic configuration is loaded, which may name
// other files than server.properties does.
func (s *Server) startTLS() error {
	byName := map[string]*tlsconfig.Listener{}
	for _, l := range s.config.Listeners {
		if !l.Encrypts() {
			continue
		}
		listener, err := tlsconfig.New(l.Name, l.Protocol, s.config.ForListener(l.Name), s.logger)
		if err != nil {
			return err
		}
		byName[l.Name] = listener
		s.certificates.Watch("listener "+l.Name, listener.Certificates)
		s.onStop("the TLS files of "+l.Name, watchTLS(listener))
	}
	s.tls.byName.Store(&byName)
	s.reloadTLS() // the configuration may have changed meanwhile
	return nil
}

// watchTLS follows a listener's files until stop is called. stop does not wait, because a read
// can hang on a lost network volume and the watcher has nothing to finish.
func watchTLS(listener *tlsconfig.Listener) (stop func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	go listener.Watch(ctx)
	return func(context.Context) error { cancel(); return nil }
}

// checkTLS reports whether every TLS listener can use the configuration next. It reads files.
func (s *Server) checkTLS(next *config.Broker) error {
	for _, l := range s.config.Listeners {
		if listener := s.tls.all()[l.Name]; listener != nil {
			if err := listener.Check(next.ForListener(l.Name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// reloadTLS applies the current configuration and files to new connections.
func (s *Server) reloadTLS() {
	for name, listener := range s.tls.all() {
		listener.Update(s.config.ForListener(name))
	}
	s.reloadSchemaSecurity()
}

// tlsPrincipal returns the user name of a connection to an SSL listener, without "User:".
func (s *Server) tlsPrincipal(listener string, state *tls.ConnectionState) (string, error) {
	return s.tls.all()[listener].Principal(state)
}
