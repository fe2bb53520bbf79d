package server

import (
	"slices"

	"kaas/auth"
	"kaas/kube/filestore"
	"kaas/meta"
	"kaas/meta/capacity"
)

// manifestMemory tells the file store how many manifests it may load, and which come first.
func (s *Server) manifestMemory(gap *meta.ACLGapSignal) *filestore.Memory {
	return &filestore.Memory{
		Share: s.memory.Resources, DefaultPartitions: s.config.NumPartitions,
		Priority: s.manifestPriority, Gap: gap,
	}
}

func (s *Server) manifestPriority(object meta.Object) capacity.Priority {
	switch o := object.(type) {
	case *meta.KafkaTopic:
		if _, hasData := s.store.TopicID(o.ClaimedName()); hasData || meta.IsInternalTopicName(o.ClaimedName()) {
			return capacity.Required
		}
	case *meta.KafkaBrokerConfig: // it may lengthen the retention
		if o.Spec.BrokerID == nil || *o.Spec.BrokerID == s.config.NodeID {
			return capacity.Required
		}
	case *meta.Secret:
		if o.Metadata.Name == s.config.PasswordSecretName() {
			return capacity.Required
		}
	case *meta.KafkaUser:
		if auth.UserPrefix+o.KafkaName() == auth.EveryonePrincipal {
			return capacity.Required
		}
		if s.restrictsAccess(o) {
			return capacity.Urgent
		}
	}
	return capacity.Ordinary
}

// restrictsAccess reports whether somebody might be allowed more without this user.
func (s *Server) restrictsAccess(resource *meta.KafkaUser) bool {
	if !s.config.EnforcesACLs() || resource.Spec.Authorization == "" {
		return false
	}
	user, _ := auth.ParseUser(resource) // an invalid spec still returns its denials
	denies := func(acl auth.ACL) bool { return acl.Permission == auth.PermissionDeny }
	return s.config.AllowEveryoneIfNoACLFound || slices.ContainsFunc(user.ACLs, denies)
}
