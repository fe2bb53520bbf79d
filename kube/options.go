package kube

import (
	"log/slog"

	"kaas/meta"
	"kaas/meta/capacity"
)

// ReconcilerOptions wires a Reconciler.
type ReconcilerOptions struct {
	Store  meta.ResourceStore
	Logger *slog.Logger
	// DefaultPartitions is num.partitions, for resources that name no count.
	DefaultPartitions func() int32
	// MaxPartitions bounds the sum over all topics; 0: no bound.
	MaxPartitions func() int32
	// Capacity bounds them by the broker's memory. It is nil in the operator.
	Capacity *capacity.Ledger
	// BrokerShareBytes is set in the operator instead. It returns a broker's memory for resources.
	BrokerShareBytes func() int64
	// ValidateChange refuses overrides that the broker cannot honour. The error names the key, the
	// value and what is allowed. inForce is nil for a new topic. ValidateChange may be nil.
	ValidateChange func(topic string, inForce, next map[string]string) error
	// ExistingTopicID tells the id of data that lies on disk for a Kafka topic
	// name. It is asked for topics whose status has
	// lost its id, so that an id is never rotated under data. If it is nil, the
	// annotation meta.TopicIDAnnotation gives topics the ids of their data.
	ExistingTopicID func(topic string) (meta.UUID, bool)
	// Accepted is told, before the status says so, that partitions of a topic from
	// this one on are new and have no data anywhere; more than once, it may be. nil: nobody.
	Accepted func(id meta.UUID, from int32)
	// ExistingPartitions returns how many partitions of a topic are on disk, or 0 if that is not
	// known. It may be nil.
	ExistingPartitions func(topic string, id meta.UUID) int32
	// Reserved is ReconcilerHooks.Reserved.
	Reserved func(meta.Object) error
	// InternalTopicsMayGrow is controller.unstable.allow.internal.coordinator.partition.increase.
	InternalTopicsMayGrow bool
}
