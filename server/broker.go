package server

import (
	"context"
	"errors"
	"slices"

	"kaas/admin"
	"kaas/admin/policy"
	"kaas/broker"
	"kaas/broker/traffic"
	"kaas/codec"
	"kaas/meta"
)

const (
	// dataPoolWorkers and dataPoolQueue size the pool for requests that wait for a disk of
	// the log store (InitProducerId, DescribeProducers): one block of producer ids is
	// written for 1,000 of them.
	dataPoolWorkers = 4
	dataPoolQueue   = 4096
)

// compilePolicies comes before anything is touched: a policy that does not compile
// is a mistake in the configuration.
func (s *Server) compilePolicies(context.Context) error {
	var errs []error
	s.policies, errs = policy.CompileAll(s.config)
	return errors.Join(errs...)
}

// self is this broker in the cluster image. A listener without an advertised
// address has no endpoint: its clients are told the address that they came by.
func (s *Server) self() meta.BrokerInfo {
	info := meta.BrokerInfo{ID: s.config.NodeID, Rack: s.config.BrokerRack, Endpoints: make(map[string]meta.Endpoint)}
	for _, l := range s.config.Listeners {
		if l.AdvertisedHost != "" {
			info.Endpoints[l.Name] = meta.Endpoint{Host: l.AdvertisedHost, Port: l.AdvertisedPort}
		}
	}
	return info
}

// startBroker creates the data plane and the admin handlers, which share one API registry.
func (s *Server) startBroker(ctx context.Context) (err error) {
	auditLog := s.startAudit()
	s.console.audit = auditLog
	authorizer := s.authorizer(auditLog)
	s.console.authorizer = authorizer
	s.admin = admin.New(admin.Options{
		Config: s.config, Logger: s.logger, LogLevel: s.level, Memory: &s.memory, Capacity: s.capacity,
		Authorizer: authorizer, Users: s.users, Quotas: s.quotas, Policies: s.policies,
		Backend: s.backend, Images: s.images, Logs: s.store, CheckCreation: s.checkCreation, Audit: auditLog,
		BrokerSecurity: s.security, Cluster: s.adminCluster(), MirrorReport: s.mirrorReport,
		MirrorPath: s.mirror.Path, MirrorTopicID: s.mirrorTopicID, MirrorFresh: s.mirror.AskFresh,
		Clients: func(q traffic.Query, v traffic.Viewer) traffic.Result { return s.broker.ClientsPage(q, v) },
	})
	dataPool := admin.NewPool(dataPoolWorkers, dataPoolQueue, s.logger)
	poolMetrics(s.registry, "admin", int(s.config.AdminWorkers), s.admin.Pool())
	poolMetrics(s.registry, "data", dataPoolWorkers, dataPool)
	metrics := newRequestMetrics(s.registry)
	schemaOwner, err := s.openSchemaLog()
	if err != nil {
		return err
	}
	s.broker, err = broker.New(broker.Options{
		Config: s.config, Logger: s.logger, Metrics: &timedProduce{metrics, &s.console.produceLatency}, Cluster: s.brokerCluster(),
		Store: s.store, Images: s.images, Pool: s.admin.Pool(), DataPool: dataPool, Memory: &s.memory,
		Resources: s.resources, TopicCreator: s.admin.TopicCreator(), Trash: s.trash, VetRemoval: s.vetRemoval,
		MirroredChanged: s.mirror.Wake,
		SchemaOwner:     schemaOwner,
		Schemas:         s.newSchemas(),
		Users:           s.users,
		Authorizer:      authorizer, Sasl: s.saslMechanisms(), CertificateUser: s.tlsPrincipal, Quotas: s.quotas, Throttled: newThrottleMetrics(s.registry),
	})
	if err != nil {
		return err
	}
	s.listener.target.Store(s.broker)
	s.broker.RegisterMetrics(s.registry)
	s.health.Probe("topics", s.unclaimed)
	s.onStop("the broker", func(context.Context) error { s.broker.Close(); return nil })
	s.onStop("the admin worker pool", s.admin.Close)
	if s.schemaLog != nil {
		s.onStop("the log of the schema registry", s.schemaLog.Close)
	}
	s.onStop("the data worker pool", dataPool.Close)
	if s.apis, err = codec.NewRegistry(labelled(s.config.ProfilingAPILabelsEnable, auditLog.Wrap(slices.Concat(s.broker.APIs(), s.admin.APIs(), s.startTelemetry())))...); err != nil {
		return err
	}
	metrics.serves(s.registry, s.apis)
	s.broker.SetRegistry(s.apis)
	if err := s.recoverPartitions(ctx); err != nil {
		return err
	}
	if err := s.broker.Start(ctx); err != nil {
		return err
	}
	if s.brokerStarted != nil {
		s.brokerStarted(ctx)
	}
	if s.schemaLog != nil {
		s.schemaLog.Start()
	}
	return nil
}

// unclaimed says why the broker is not ready although it has data, or returns "".
func (s *Server) unclaimed() string {
	if s.explainUnclaimed != nil {
		return s.explainUnclaimed(s.broker.Unclaimed())
	}
	return s.broker.Unclaimed()
}

// checkCreation returns an error if a topic of this name must not be created at the moment.
func (s *Server) checkCreation(name string, automatic bool) error {
	if automatic && s.checkAutoCreation != nil && !meta.IsInternalTopicName(name) {
		if err := s.checkAutoCreation(name); err != nil {
			return err
		}
	}
	if err := s.broker.CheckCreation(name, automatic); err != nil || !automatic {
		return err
	}
	if err := s.checkMirroredSchemas(name); err != nil {
		return err
	}
	return s.checkMirroredName(name)
}
