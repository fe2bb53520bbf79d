package server

import (
	"context"
	"net/http"
	"strings"
	"time"

	"kaas/auth"
	"kaas/auth/audit"
	"kaas/broker"
	"kaas/cluster/lifecycle"
	"kaas/cluster/trash"
	"kaas/codec"
	"kaas/console"
	"kaas/meta/config"
	"kaas/registry/serde"
)

// consoleFeeds are what the broker's requests tell the console. They exist before the console does.
type consoleFeeds struct {
	authorizer     auth.Authorizer
	audit          *audit.Log
	registry       *serde.Registry
	denials        console.Denials
	produceLatency console.Latency
}

// timedProduce also gives the times of Produce requests to the console.
type timedProduce struct {
	*requestMetrics
	latency *console.Latency
}

func (m *timedProduce) RequestEnded(loop int, api *codec.API, requestBytes int, took time.Duration) {
	m.requestMetrics.RequestEnded(loop, api, requestBytes, took)
	const produceKey = 0
	if api.Key == produceKey {
		m.latency.Observe(took)
	}
}

// withConsole adds /console/ once a handler for it is set, and sends browsers there from the root.
func (h *httpServer) withConsole(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handler, path := h.console.Load(), r.URL.Path
		if path == "/" {
			w.Header().Set("Vary", "Accept")
		}
		switch {
		case handler == nil:
			next.ServeHTTP(w, r)
		case strings.HasPrefix(path, "/console/"):
			(*handler)(w, r)
		case path == "/console", path == "/" && r.Method == http.MethodGet && strings.Contains(r.Header.Get("Accept"), "text/html"):
			w.Header().Set("Location", "console/") // relative, for a proxy that adds a prefix
			w.WriteHeader(http.StatusFound)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

func (s *Server) serveConsole(handler http.HandlerFunc) {
	if s.http != nil && s.config.HTTPConsoleEnable {
		s.http.console.Store(&handler)
	}
}

func consoleUnavailable(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Refresh", "2")
	http.Error(w, "the broker is starting or stopping; /readyz has the details", http.StatusServiceUnavailable)
}

// openRegistry comes before anything is touched, because a failure is a mistake in the configuration.
func (s *Server) openRegistry(context.Context) (err error) {
	if !s.config.HTTPConsoleMessagesEnable && !s.config.HTTPConsoleChangesEnable {
		return nil
	}
	var warnings []string
	s.console.registry, warnings, err = serde.Open(s.config.SchemaRegistry())
	if s.console.registry != nil {
		s.console.registry.RunInBroker(&s.memory, s.logger)
		s.certificates.Watch("schema registry client", s.console.registry.Certificates)
	}
	for _, warning := range warnings {
		s.logger.Warn("the schema registry's TLS settings have a problem", "problem", warning)
	}
	return err
}

// startConsole also runs without http.address, because the consoles of other brokers ask this one.
func (s *Server) startConsole(context.Context) error {
	o := console.Options{
		Config: s.config, Version: s.version, Logger: s.logger, Health: s.health, Images: s.images, Store: s.store,
		Broker: consoleBroker{s.broker}, Clients: s.broker, Resources: s.resources, Volumes: s.volumeLoads,
		Shares:     s.memory.Usage,
		Authorizer: s.console.authorizer, Denials: &s.console.denials, ProduceLatency: &s.console.produceLatency,
		Admin: s.admin, Audit: s.console.audit.Change, Users: s.users, Registry: s.console.registry, Schemas: s.schemas,
		Backup: func() *console.Backup { return (*console.Backup)(s.backupReport()) },
		Mirror: s.mirrorReport, Memory: s.memory, ScanTime: s.testScanTime,
	}
	if i := s.incarnation; i != nil {
		o.Peers, o.Assignment, o.Trash = i.peers, i.log, new(lifecycle.TrashOf(i.pool))
	} else if s.trash != nil {
		o.Trash = &trash.Client{Inbox: s.trash.Dir(), Dir: s.trash.Dir()}
	}
	c := console.New(o)
	if s.http != nil {
		s.http.logins.kafka.Store(s.newKafkaUsers(config.HTTPListener))
	}
	s.serveConsole(http.StripPrefix("/console", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if caller, ok := s.http.logins.admitToConsole(w, r); ok {
			c.Serve(w, r, caller)
		}
	})).ServeHTTP)
	s.onStop("the console", func(context.Context) error {
		s.serveConsole(consoleUnavailable)
		c.Close()
		return nil
	})
	return nil
}

// consoleBroker keeps the console from importing the broker.
type consoleBroker struct{ *broker.Broker }

func (b consoleBroker) Partitions() []console.Partition {
	traffic := b.Traffic()
	partitions := make([]console.Partition, len(traffic))
	for i, p := range traffic {
		partitions[i] = console.Partition{
			Topic: p.Topic, ID: p.Partition, Start: p.LogStartOffset, End: p.HighWatermark,
			Totals: console.Totals{SizeBytes: p.SizeBytes, BytesIn: p.BytesIn, BytesOut: p.BytesOut, RecordsIn: p.RecordsIn},
		}
	}
	return partitions
}

func (b consoleBroker) Members(ctx context.Context, group string) ([]console.Member, error) {
	found, err := b.GroupMembers(ctx, group)
	members := make([]console.Member, len(found))
	for i, m := range found {
		members[i] = console.Member(m)
	}
	return members, err
}
