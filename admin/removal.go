package admin

import (
	"context"
	"errors"
	"fmt"

	"kaas/admin/policy"
	"kaas/meta"
	"kaas/meta/config"
)

// VetRemoval applies delete.topic.enable and delete.topic.policy to a topic whose manifest went away. No client
// asks for that, so the policy sees an empty principal.
func VetRemoval(cfg *config.Broker, policies Policies, topic *meta.KafkaTopic) error {
	inForce, ok := topic.InForce()
	switch {
	case !ok:
		return nil // it has no data
	case cfg.IsSchemasTopic(inForce.Name):
		return fmt.Errorf("%w, which is on", meta.ErrSchemasTopic)
	case !cfg.DeleteTopicEnable:
		return errors.New("delete.topic.enable is false")
	case topic.Unmanaged():
		return errors.New("its annotation strimzi.io/managed is false")
	case policies.DeleteTopic == nil:
		return nil
	}
	variables := policyVariables(nil, false, &topic.Metadata,
		policy.Deletion(inForce.Name, int(inForce.PartitionCount), inForce.Internal, orEmptyMap(inForce.Config)))
	if denial := policies.DeleteTopic.Check(context.Background(), variables); denial != "" {
		return errors.New("delete.topic.policy: " + denial)
	}
	return nil
}
