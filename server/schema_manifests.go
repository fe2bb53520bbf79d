package server

import (
	"context"

	"kaas/internal/limits"
	"kaas/meta"
	"kaas/registry/manifests"
)

// startSchemaManifests also runs with the registry off, so that the status of a KafkaSchema says so.
func (s *Server) startSchemaManifests(ctx context.Context) error {
	o := manifests.Options{
		Store: s.resources, Logger: s.logger, Subjects: &s.manifestSubjects, InCharge: s.appliesManifests,
	}
	if s.schemas != nil {
		o.Registry = manifests.BuiltIn{Service: s.schemas, Log: s.schemaLog}
	}
	controller, err := manifests.Start(ctx, o)
	if err != nil {
		return err
	}
	s.onStop("the KafkaSchema controller", bounded(limits.StopStepTimeout, func() error {
		controller.Stop()
		return nil
	}))
	return nil
}

// appliesManifests chooses the broker that leads _schemas. While none does, the cluster's controller
// stands in, so that a new manifest still gets a status.
func (s *Server) appliesManifests() bool {
	// Resources from the cache file may have been changed or removed long ago.
	if s.cache != nil && !s.cache.Listed(meta.KindSchema) {
		return false
	}
	image := s.images.Load()
	switch image.Leadership(image.Topic(meta.SchemasTopic), 0).State {
	case meta.LedHere:
		return true
	case meta.LedElsewhere:
		return false
	}
	return image.ControllerID == image.NodeID
}
