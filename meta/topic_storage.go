package meta

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"kaas/internal/limits"
)

// TopicStorage says where a topic's partitions may be created in cluster mode.
type TopicStorage struct {
	// Volumes are names of volumes of the pool. If empty, any volume will do.
	Volumes []string `json:"volumes,omitempty"`
}

// Validate checks the form of the names. A volume that no broker has yet is waited for.
func (s TopicStorage) Validate() error {
	if len(s.Volumes) > limits.TopicVolumes {
		return fmt.Errorf("spec.storage.volumes has %d names; the limit is %d", len(s.Volumes), limits.TopicVolumes)
	}
	for i, name := range s.Volumes {
		if name == "" || len(name) > limits.VolumeNameBytes || strings.Contains(name, "/") {
			return fmt.Errorf("spec.storage.volumes has %.80q; give a volume's name as the KafkaCluster's status shows it, not its path", name)
		}
		if slices.Contains(s.Volumes[:i], name) {
			return fmt.Errorf("spec.storage.volumes names %q twice", name)
		}
	}
	return nil
}

// TopicStorageStatus is the storage rule in effect and where the partitions are.
type TopicStorageStatus struct {
	// Volumes is the accepted spec.storage.volumes.
	Volumes []string `json:"volumes,omitempty"`
	// Partitions counts the partitions by the name of their volume.
	Partitions map[string]int32 `json:"partitions,omitempty"`
	// Waiting counts the partitions that wait for a broker with one of Volumes.
	Waiting int32 `json:"waiting,omitempty"`
}

// IsZero lets omitzero leave out an empty status.
func (s TopicStorageStatus) IsZero() bool { return s.Equal(TopicStorageStatus{}) }

// Equal does not tell nil from empty.
func (s TopicStorageStatus) Equal(other TopicStorageStatus) bool {
	return slices.Equal(s.Volumes, other.Volumes) && maps.Equal(s.Partitions, other.Partitions) && s.Waiting == other.Waiting
}
