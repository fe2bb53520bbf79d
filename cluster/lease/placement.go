package lease

import (
	"context"
	"encoding/json"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"kaas/cluster/assignment"
	"kaas/internal/limits"
	"kaas/meta/config"
)

const placementAnnotation = "kaas.io/placement"

// PlacementLeaseName returns the name of the Lease that carries the controller's report. It is an
// object of its own, without the ClusterLabel, so that renewals stay small and brokers do not get it.
func PlacementLeaseName(cfg *config.Broker) string { return cfg.KubernetesCluster() + "-placement" }

// Publish replaces the controller's report.
func (l *Lease) Publish(ctx context.Context, placement assignment.Placement) error {
	ctx, cancel := context.WithTimeout(ctx, limits.OperatorRequestTimeout)
	defer cancel()
	lease := &unstructured.Unstructured{}
	lease.SetName(PlacementLeaseName(l.options.Config))
	return l.apply(ctx, lease, placementAnnotation, placement)
}

// ParsePlacement reads the Lease that Publish writes.
func ParsePlacement(lease *unstructured.Unstructured) (*assignment.Placement, error) {
	var placement assignment.Placement
	if err := json.Unmarshal([]byte(lease.GetAnnotations()[placementAnnotation]), &placement); err != nil {
		return nil, fmt.Errorf("annotation %s: %w", placementAnnotation, err)
	}
	return &placement, nil
}
