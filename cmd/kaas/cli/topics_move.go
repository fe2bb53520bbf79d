package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
)

// MovePartitions gives partitions new replicas, and waits until they are there. The first is the preferred
// leader. It never changes their number, so that a short list cannot remove copies by mistake.
func (s *Session) MovePartitions(ctx context.Context, topic string, partitions, brokers []int32) error {
	detail, err := s.topic(ctx, topic)
	if err = cmp.Or(err, checkPartitions(topic, partitions, len(detail.Partitions))); err != nil {
		return err
	}
	var moves kadm.AlterPartitionAssignmentsReq
	byName := map[string]int32{}
	var names []string
	for _, partition := range partitions {
		if replicas := detail.Partitions[partition].Replicas; len(replicas) > 0 && len(replicas) != len(brokers) {
			return fmt.Errorf("partition %d of %s has its replicas on %s; give --to as many brokers", partition, topic, cell(replicas))
		}
		moves.Assign(topic, partition, brokers)
		name := fmt.Sprint(topic, "-", partition)
		byName[name], names = partition, append(names, name)
	}
	responses, err := s.admin.AlterPartitionAssignments(ctx, moves)
	return s.changeEach("partition", names, func(name string) (string, error) {
		r, found := responses[topic][byName[name]]
		if err := failure("partition", name, cmp.Or(err, r.Err, answered(found)), r.ErrMessage); err != nil {
			return "", err
		}
		if slices.Equal(detail.Partitions[r.Partition].Replicas, brokers) {
			return "unchanged", nil
		}
		for {
			now, err := s.topic(ctx, topic)
			if p := now.Partitions[r.Partition]; err == nil && slices.Equal(p.Replicas, brokers) && slices.Contains(brokers, p.Leader) {
				return "moved", nil
			}
			if !pause(ctx) {
				return "", fmt.Errorf("partition %s has not arrived within %v; the move goes on, and kaas topics describe shows it", name, s.Timeout)
			}
		}
	})
}
