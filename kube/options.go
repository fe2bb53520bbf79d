package kube

import (
	"log/slog"

	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/capacity"
)

// ReconcilerOptions wires a Reconciler.
type ReconcilerOptions struct {
	Store  meta.ResourceStore
	Logger *slog.Logger
	// Facts are those of the rules. The reconciler adds its topics.
	Facts rules.Facts
	// Capacity bounds the partitions by the broker's memory. It is nil in the operator.
	Capacity *capacity.Ledger
	// BrokerShareBytes is set in the operator instead. It returns a broker's memory for resources.
	BrokerShareBytes func() int64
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
}
