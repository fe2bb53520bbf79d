package kube

import (
	"context"
	"fmt"
	"time"

	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/capacity"
)

// brokerSharePoll is how often refused topics make the operator look for a changed limit.
const brokerSharePoll = 3 * time.Second

// servedBytes leaves refused topics out, or many of them would keep each other from being accepted.
func servedBytes(topic *meta.KafkaTopic) int64 {
	if topic.Status.PartitionCount == 0 {
		return 0
	}
	return capacity.Of(topic).Bytes()
}

// checkBrokerShare refuses partitions for which the brokers of a cluster have no memory.
func (r *Reconciler) checkBrokerShare(topic *meta.KafkaTopic, partitions int32) *refusal {
	if r.options.BrokerShareBytes == nil || meta.IsInternalTopicName(topic.KafkaName()) {
		return nil
	}
	shareBytes := r.options.BrokerShareBytes()
	if r.servedBytes-servedBytes(topic)+capacity.OfTopic(topic, partitions).Bytes() <= shareBytes {
		return nil
	}
	if r.refusedAtBytes == 0 || shareBytes < r.refusedAtBytes {
		r.refusedAtBytes = shareBytes
	}
	message := fmt.Sprintf("spec.partitions is %d, but %v", partitions, capacity.Refusal())
	return &refusal{rules.ReasonTooManyPartitions, message}
}

func (r *Reconciler) pollBrokerShare(ctx context.Context) {
	if len(r.crowded) == 0 || r.options.BrokerShareBytes() > r.refusedAtBytes {
		r.refusedAtBytes = 0
		r.retryCrowded(ctx)
	}
}
