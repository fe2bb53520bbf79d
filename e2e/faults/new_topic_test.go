//go:build faults

package faults

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// useNewTopic sends one CreateTopics to a broker, and writes to each partition of that topic.
// All of it must succeed within the default request.timeout.ms of Kafka's clients.
func (r *run) useNewTopic(through *brokerService, name string) error {
	ctx, cancel := context.WithTimeout(r.ctx, r.slowdown*30*time.Second)
	defer cancel()
	client := r.client(name, kgo.SeedBrokers(through.address), kgo.WithContext(ctx))
	defer client.Close()
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{
		{Topic: name, NumPartitions: brokerCount, ReplicationFactor: -1},
	}
	response, err := request.RequestWith(ctx, client.SeedBrokers()[0])
	if err == nil {
		err = kerr.ErrorForCode(response.Topics[0].ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("CreateTopics of %s on %s: %w", name, through.name, err)
	}
	// An idempotent batch in flight ignores its context, so ProduceSync could wait for longer.
	results := make(chan error, brokerCount)
	for partition := range int32(brokerCount) {
		record := &kgo.Record{Topic: name, Partition: partition}
		client.Produce(ctx, record, func(_ *kgo.Record, err error) { results <- err })
	}
	for range brokerCount {
		select {
		case err = <-results:
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
		if err != nil {
			return fmt.Errorf("a write to the new topic %s: %w", name, err)
		}
	}
	return nil
}
