package undo

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"kaas/codec/batch"
	"kaas/coord"
	"kaas/coord/share"
	"kaas/meta"
)

// readShareState returns the positions of the share groups in the topic.
func (c *choice) readShareState(ctx context.Context, dir string, warnings io.Writer) (saved []meta.CommittedOffset, _ error) {
	for _, p := range c.partitionsOf(meta.ShareGroupStateTopic) {
		m, unreadable := share.NewMachine(share.MachineConfig{}), 0
		err := eachRecord(ctx, dir, p, func(v batch.View, r *batch.Record) {
			if !v.IsControl() && m.Replay(&coord.Record{Key: r.Key, Value: r.Value, Offset: r.Offset}) != nil {
				unreadable++
			}
		})
		if err != nil {
			return nil, err
		}
		if unreadable > 0 {
			fmt.Fprintf(warnings, "warning: %d records of %s cannot be read; check the offsets of share groups before they start\n", unreadable, p.Name)
		}
		for key, state := range m.All {
			if key.TopicID == c.oldID && state.StartOffset != share.NoOffset {
				saved = append(saved, meta.CommittedOffset{
					Group: key.Group, Partition: key.Partition, Offset: state.StartOffset, LeaderEpoch: -1, ShareState: string(state.Marshal()),
				})
			}
		}
	}
	slices.SortFunc(saved, func(a, b meta.CommittedOffset) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Partition, b.Partition))
	})
	return saved, nil
}
