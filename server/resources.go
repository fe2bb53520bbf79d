package server

import (
	"cmp"
	"context"

	"kaas/kube"
	"kaas/meta"
	"kaas/meta/capacity"
)

func (s *Server) startResources(ctx context.Context) (err error) {
	if s.resourceSetup, err = s.mode.openResources(ctx, s); err != nil {
		return err
	}
	s.security = newDynamicSecurity(s)
	return s.countResources(ctx)
}

// countResources keeps the memory share for resources up to date.
func (s *Server) countResources(ctx context.Context) error {
	s.quotas.UseMemory(s.memory.Resources)
	s.capacity = capacity.NewLedger(s.memory.Resources, s.images)
	stop, err := s.capacity.Follow(ctx, cmp.Or(s.adminResources, s.resources), s.adminResources != nil)
	if err != nil {
		return err
	}
	s.onStop("the count of resources", func(context.Context) error { stop(); return nil })
	return nil
}

// startReconcilers runs the reconcilers of topics and configuration in this process, if the mode
// asks for that, and then reads the passwords of the dynamic configuration. The stop steps go on
// the server's stack.
func (s *Server) startReconcilers(ctx context.Context) error {
	if !s.mode.runsReconcilers() {
		return s.security.start(ctx)
	}
	s.reconcilers = NewReconcilers(s.resources, s.config, s.logger, kube.ReconcilerHooks{
		Capacity:            s.capacity,
		ExistingTopicID:     s.existingTopicID,
		ExistingPartitions:  s.existingPartitions,
		PartitionsAccepted:  func(id meta.UUID, from int32) { s.store.Known().Accepted(id, from) },
		BrokerConfigChanged: s.brokerConfigChanged,
		CheckBrokerConfig:   s.security.checkResource,
		NamedConfigsChanged: s.images.SetConfigs,
	})
	s.reconcilers.stopStack = &s.stopStack
	if err := s.reconcilers.StartTopicsAndConfigs(ctx); err != nil {
		return err
	}
	return s.security.start(ctx)
}

func (s *Server) existingPartitions(topic string, id meta.UUID) (count int32) {
	if !s.store.Known().Complete() {
		return 0
	}
	if !meta.IsInternalTopicName(topic) { // there may be thousands, and All is expensive
		return leadingPartitions(s.store, topic, id)
	}
	for _, p := range s.store.All() {
		if p.Topic == topic && p.TopicID == id {
			count = max(count, p.ID+1)
		}
	}
	return count
}

// startUserReconciler comes after startUsers, so that a start that refuses unreadable ACLs has
// not changed any user.
func (s *Server) startUserReconciler(context.Context) error {
	if s.reconcilers != nil {
		s.reconcilers.UserInForce = s.users.User
		s.reconcilers.StartUsers()
	}
	return nil
}

// brokerConfigChanged passes dynamic broker configuration to the components that keep a copy.
func (s *Server) brokerConfigChanged() {
	// The log store does not wait for the network: interrupted moves resume during the start.
	s.store.SetCleanerConfig(s.cleanerOptions())
	s.store.SetMoveMaxBytesPerSecond(s.moveRate())
	if s.networkUp.Load() {
		s.applyServingConfig()
	}
}

// applyServingConfig updates the connection limits, the topic defaults, TLS and SASL.
func (s *Server) applyServingConfig() {
	s.applyConnectionLimits()
	s.broker.TopicDefaultsChanged()
	s.security.signal()
}
