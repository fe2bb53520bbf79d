package brokerlease

import (
	"context"
	"encoding/json"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"kaas/internal/base/limits"
	"kaas/meta/config"
)

const placementAnnotation = "kaas.io/placement"

// PlacementLeaseName returns the name of the Lease that carries the controller's report. It is an
// object of its own, without the ClusterLabel, so that renewals stay small and brokers do not get it.
func PlacementLeaseName(cfg *config.Broker) string { return cfg.KubernetesCluster() + "-placement" }

// Placement is the controller's summary of the assignment, for the operator, which never sees the volume.
type Placement struct {
	Controller int32 `json:"controller"`
	Partitions int32 `json:"partitions"`
	// Leaderless counts the partitions that have lost their leader, unlike those that are new.
	Leaderless int32 `json:"leaderless,omitempty"`
	// Led counts the partitions by the node that leads them.
	Led     map[int32]int32      `json:"led,omitempty"`
	Volumes map[string]VolumeUse `json:"volumes,omitempty"`
	// Topics counts partitions by topic id and volume; those without a volume are under "". It lists
	// a topic if the pool has several volumes or the topic names some, up to a bound.
	Topics map[string]map[string]int32 `json:"topics,omitempty"`
}

// VolumeUse counts the partitions on a volume and the running brokers that have it.
type VolumeUse struct {
	Partitions int32 `json:"partitions"`
	Brokers    int32 `json:"brokers"`
}

// Publish replaces the controller's report.
func (l *Lease) Publish(ctx context.Context, placement Placement) error {
	ctx, cancel := context.WithTimeout(ctx, limits.OperatorRequestTimeout)
	defer cancel()
	lease := &unstructured.Unstructured{}
	lease.SetName(PlacementLeaseName(l.options.Config))
	return l.apply(ctx, lease, placementAnnotation, placement)
}

// ParsePlacement reads the Lease that Publish writes.
func ParsePlacement(lease *unstructured.Unstructured) (*Placement, error) {
	var placement Placement
	if err := json.Unmarshal([]byte(lease.GetAnnotations()[placementAnnotation]), &placement); err != nil {
		return nil, fmt.Errorf("annotation %s: %w", placementAnnotation, err)
	}
	return &placement, nil
}
