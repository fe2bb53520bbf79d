package mirror

import (
	"context"
	"fmt"

	"kaas/codec/batch"
	"kaas/coord/offsetmark"
	"kaas/logstore/checkpoint"
	"kaas/mirror/report"
)

// A coordinator keeps the offsets of a copy that is deleted. They count for the next copy only if
// that has the same records. The topic id does not prove it, because a source may have none or may
// have been restored. So each offset of a group that has moved also names the batch before it.

// markOffsetsWithoutSource keeps the marks current while the source is down.
func (s *syncer) markOffsetsWithoutSource(ctx context.Context) {
	r := &round{}
	s.collectReports(ctx, r)
	groups, err := s.listOwnGroups(ctx)
	s.describeOffsets(ctx, r, groups)
	s.commitChanges(ctx, groups)
	if err == nil {
		err = firstFailure(groups)
	}
	if err != nil {
		s.o.Logger.Debug("cannot mark all group offsets; retrying", "error", err)
	}
}

// describeOffsets notes a change for each mark that does not say which records its offset counts.
func (s *syncer) describeOffsets(ctx context.Context, r *round, groups []*group) {
	readers := map[recordPosition][]*group{}
	for _, g := range groups {
		onlyCopied := g.onlyCopied()
		for key, ours := range g.ours {
			p := r.partitions[key]
			if _, changes := g.changes[key]; changes || !g.marks || ours.Kept || p == nil || p.SourceTopicID == "" {
				continue
			}
			if p.State == report.Promoted && ours.countsBeyond(p.PromotedAt) && !g.hasMembers() {
				// A forced promotion has cut a second copy short, and new records take these offsets.
				g.change(key, offsetmark.Set, committed{p.PromotedAt, -1, ours.metadata}, offsetmark.Mark{Author: ours.Author})
				continue
			}
			mark := offsetmark.Mark{SourceTopicID: p.SourceTopicID, Batch: ours.Batch}
			if p.State == report.Promoted {
				mark = offsetmark.Mark{}
			} else if !onlyCopied && ours.offset > 0 && ours.offset <= p.End && !ours.namesLastBatch() {
				last := recordPosition{key, ours.offset - 1}
				readers[last] = append(readers[last], g)
			}
			if mark.SourceTopicID != ours.SourceTopicID {
				g.change(key, offsetmark.Describe, ours.committed, mark)
			}
		}
	}
	for at, header := range s.ownBatchHeaders(ctx, readers) {
		key := at.topicPartition
		mark := offsetmark.Mark{SourceTopicID: r.partitions[key].SourceTopicID, Batch: header}
		for _, g := range readers[at] {
			if g.ours[key].Batch != header {
				g.change(key, offsetmark.Describe, g.ours[key].committed, mark)
			}
		}
	}
}

// header returns nil if the mark names no batch.
func (o *stored) header() batch.View {
	if len(o.Batch) != batch.HeaderBytes {
		return nil
	}
	return batch.View(o.Batch)
}

// countsBeyond reports whether the offset is known to count records of the source from end on.
func (o *stored) countsBeyond(end int64) bool {
	header := o.header()
	return o.offset > end && (o.Author.Copied() || header != nil && header.LastOffset() >= end)
}

func (o *stored) namesLastBatch() bool {
	header := o.header()
	return header != nil && header.BaseOffset() < o.offset && o.offset <= header.LastOffset()+1
}

// settleKeptOffsets gives the offsets of deleted copies to the new ones, or deletes them. Members
// wait for that, so it comes first in a round.
func (s *syncer) settleKeptOffsets(ctx context.Context, r *round, groups []*group) {
	// The fetchers' connections are busy with long polls, behind which each comparison would wait.
	reader := &source{memory: s.source.memory, file: s.source.file, seeds: s.source.seeds}
	defer func() {
		if reader.client != nil {
			reader.client.Close()
		}
	}()
	var changed []*group
	coordinated := map[int32][]*group{}
	for _, g := range groups {
		for key, ours := range g.ours {
			if !ours.Kept || r.partitions[key] == nil {
				continue
			}
			if err := s.settle(ctx, r, reader, g, key); err != nil {
				g.err = fmt.Errorf("its offset from the deleted copy of %s-%d is not checked yet: %w", key.topic, key.index, err)
			}
		}
		if len(g.changes) > 0 {
			changed = append(changed, g)
			coordinated[g.coordinator] = append(coordinated[g.coordinator], g)
		}
	}
	s.commitChanges(ctx, changed)
	for node, some := range coordinated {
		fetchOwnOffsets(ctx, s.o.Cluster.broker(node), some)
	}
}

func (s *syncer) settle(ctx context.Context, r *round, reader *source, g *group, key topicPartition) error {
	ours, p := g.ours[key], r.partitions[key]
	ended := p.State == report.Stopped || p.State == report.Promoted
	if ended && !r.sameTopic(key) {
		return nil // the offset waits for yet another copy, and the partition reports the cause
	}
	if !r.sameTopic(key) || !ended && p.SourceEnd < 0 {
		return fmt.Errorf("the new copy is %s and has not reached the source", p.State)
	}
	same, err := reader.hasSameRecords(ctx, r, key, &ours)
	if err != nil {
		return err
	}
	if !same {
		if !ours.Author.Copied() {
			s.o.Logger.Warn("a group loses its offset, because the new copy may have other records than the deleted one",
				"group", g.name, "topic", key.topic, "partition", key.index, "offset", ours.offset)
		}
		g.change(key, offsetmark.Delete, ours.committed, offsetmark.Mark{})
		return nil
	}
	if p.State == report.Promoted {
		ours.offset = min(ours.offset, p.PromotedAt)
	}
	ours.epoch = -1 // the new copy may not have reached it
	g.change(key, offsetmark.Set, ours.committed, ours.Mark)
	return nil
}

// hasSameRecords reports whether the source still has the records that a kept offset counts.
func (s *source) hasSameRecords(ctx context.Context, r *round, key topicPartition, ours *stored) (bool, error) {
	p := r.partitions[key]
	hadID := ours.SourceTopicID != checkpoint.UUIDString([16]byte{})
	if hadID && ours.SourceTopicID != p.SourceTopicID || p.SourceEnd >= 0 && ours.offset > p.SourceEnd {
		return false, nil
	}
	read := ours.header()
	if read == nil {
		return hadID, nil
	}
	if s.client == nil {
		if err := s.connect(ctx); err != nil {
			return false, err
		}
	}
	theirs, err := s.batchHeader(ctx, r, recordPosition{key, read.LastOffset()})
	if theirs == nil { // retention or compaction has removed it
		return hadID, err
	}
	return sameBatch(read, theirs), nil
}
