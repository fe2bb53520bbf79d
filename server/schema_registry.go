package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"kaas/auth/tlsconfig"
	"kaas/internal/limits"
	"kaas/internal/loopback"
	"kaas/meta/config"
	"kaas/meta/schemacheck"
	"kaas/registry"
	"kaas/registry/rest"
	"kaas/registry/state"
	"kaas/registry/validation"
)

// schemaRequestTimeout bounds the arrival of a request, and again its work and its response.
const schemaRequestTimeout = time.Minute

// schemaSockets are open from before the Kafka listeners on. So a client that has seen the broker
// ready is never refused by the registry.
type schemaSockets struct {
	listeners []net.Listener
	// certificates is nil without https.
	certificates *tlsconfig.Listener
}

func (s *Server) servesSchemas() bool { return len(s.config.RegistryListeners()) > 0 }

// checkSchemaRegistry comes before anything is touched, because a failure is a mistake in the
// configuration.
func (s *Server) checkSchemaRegistry(context.Context) error {
	if !s.servesSchemas() {
		return nil
	}
	exposed, err := checkSchemaAccess(s.config)
	if len(exposed) > 0 {
		s.logger.Warn("the schema registry takes passwords and tokens without TLS, which no listener does; use https",
			slog.Any(config.RegistryListenersKey, exposed))
	}
	return err
}

// newSchemas creates the operations that the REST API, the console and manifests share. It returns the
// validator for Produce, or nil while the registry is off.
func (s *Server) newSchemas() schemacheck.Validator {
	if !s.servesSchemas() {
		return nil
	}
	o := registry.Options{Log: s.schemaLog, Logger: s.logger, Memory: s.memory.Schemas, OwnerOf: s.manifestSubjects.OwnerOf, Audit: s.auditSchemaChange}
	if s.config.EnforcesACLs() {
		o.Authorizer = s.console.authorizer
	}
	s.schemas = registry.New(o)
	return validation.New(s.schemas, s.schemaLog)
}

// startSchemas begins to count the registry's state.
func (s *Server) startSchemas(context.Context) error {
	if !s.servesSchemas() {
		return nil
	}
	s.registry.Collect(s.addSchemaMetrics)
	s.followSchemaMemory()
	return nil
}

// followSchemaMemory counts the image on a broker that gets no requests for schemas. Its image
// grows all the same, through other brokers or a mirror.
func (s *Server) followSchemaMemory() {
	stop := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		ticker := time.NewTicker(memorySampleInterval)
		defer ticker.Stop()
		for {
			s.schemas.CountMemory()
			select {
			case <-stop:
				return
			case <-ticker.C:
			}
		}
	})
	s.onStop("the count of the schemas' memory", func(context.Context) error {
		close(stop)
		running.Wait()
		return nil
	})
}

// auditSchemaChange logs only the code of an error, because its message may quote the schema.
func (s *Server) auditSchemaChange(c registry.Change) {
	change := map[string]any{}
	if c.Subject != "" {
		change["subject"] = c.Subject
	}
	if c.Version != 0 {
		change["version"] = c.Version
	}
	if c.ID != 0 {
		change["id"] = c.ID
	}
	if c.Detail != "" {
		change["detail"] = c.Detail
	}
	log, result := s.console.audit.Change, "NONE"
	if c.Err != nil {
		code := state.CodeStorage
		if refusal, ok := errors.AsType[*registry.Error](c.Err); ok {
			code = refusal.Code
		}
		result = strconv.Itoa(code)
		if code < state.CodeStorage { // after an error of the server, the change may still have been made
			log = s.console.audit.RefusedChange
		}
	}
	log(c.Caller.Principal, c.Caller.Host, schemaListenerName, c.Action, change, result)
}

func (s *Server) listenForSchemas(context.Context) error {
	if !s.servesSchemas() {
		return nil
	}
	addresses := schemaAddresses(s.config)
	sockets := &schemaSockets{}
	if slices.ContainsFunc(addresses, schemaAddress.isSecure) {
		source := schemaTLSSource(s.config)
		var err error
		sockets.certificates, err = tlsconfig.New(source.Name, source.Protocol, schemaTLSSettings(s.config, source), s.logger)
		if err != nil {
			return fmt.Errorf("%s has https: %w", config.RegistryListenersKey, err)
		}
		s.certificates.Watch("schema registry", sockets.certificates.Certificates)
		s.onStop("the TLS files of the schema registry", watchTLS(sockets.certificates))
	}
	for _, address := range addresses {
		listeners, err := loopback.ListenTCP(address.hostPort())
		if err != nil {
			return fmt.Errorf("the schema registry cannot listen on %s: %w; free the address, or set another in %s",
				address, err, config.RegistryListenersKey)
		}
		for _, listener := range listeners {
			s.onStop("a socket of the schema registry", func(context.Context) error {
				_ = listener.Close() // the HTTP server has closed it, unless the start has failed
				return nil
			})
			if address.secure {
				sockets.listeners = append(sockets.listeners, tls.NewListener(listener, sockets.certificates.Config()))
			} else {
				sockets.listeners = append(sockets.listeners, listener)
			}
		}
	}
	s.schemaSockets.Store(sockets)
	s.reloadSchemaSecurity()
	return nil
}

// optionalCertificate asks for a required client certificate without insisting in the handshake.
// A caller may log in as on another listener, and one without a login gets an answer that says so.
type optionalCertificate struct{ config.ListenerConfig }

func (o optionalCertificate) Get(key string) string {
	if key == clientAuthKey {
		return "requested"
	}
	return o.ListenerConfig.Get(key)
}

func schemaTLSSettings(cfg *config.Broker, source config.Listener) tlsconfig.Settings {
	if clientAuth(cfg, source) == "required" {
		return optionalCertificate{cfg.ForListener(source.Name)}
	}
	return cfg.ForListener(source.Name)
}

// reloadSchemaSecurity applies a dynamic change of the ssl.* keys.
func (s *Server) reloadSchemaSecurity() {
	sockets := s.schemaSockets.Load()
	if sockets == nil {
		return
	}
	s.schemaAccess.Store(newSchemaAccess(s.config))
	if sockets.certificates != nil {
		sockets.certificates.Update(schemaTLSSettings(s.config, schemaTLSSource(s.config)))
	}
}

func (s *Server) serveSchemas(context.Context) error {
	sockets := s.schemaSockets.Load()
	if sockets == nil {
		return nil
	}
	logins := &schemaLogins{
		server: s, users: s.newKafkaUsers(schemaListenerName), hosts: newKnownHosts(s.config),
		certificates: sockets.certificates,
	}
	handler := rest.New(rest.Options{
		Service: s.schemas, Logger: s.logger, Identify: logins.identify,
		ClusterID: s.store.ClusterID(), Version: s.version,
	})
	connections := newSchemaConnections(s.logger)
	connections.countIn(s.memory.Connections)
	server := newHTTPServer(countSchemaRequests(s.registry, handler), connections, s.logger)
	server.ReadTimeout, server.WriteTimeout = schemaRequestTimeout, 2*schemaRequestTimeout
	var serving sync.WaitGroup
	for _, listener := range sockets.listeners {
		serving.Go(func() {
			if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
				s.logger.Error("the schema registry has stopped", slog.Any("address", listener.Addr()), slog.Any("error", err))
			}
		})
	}
	s.onStop("the schema registry", func(ctx context.Context) error {
		defer serving.Wait()
		ctx, cancel := context.WithTimeout(ctx, limits.DrainTimeout)
		defer cancel()
		if err := server.Shutdown(ctx); err != nil {
			s.logger.Info("closing connections of the schema registry that have unfinished requests", slog.Any("reason", err))
			return server.Close()
		}
		return nil
	})
	return nil
}
