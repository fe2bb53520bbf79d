package lifecycle

import (
	"context"
	"errors"
	"slices"
	"sync"

	"kaas/cluster/assignment"
	"kaas/cluster/trash"
	"kaas/coord"
	"kaas/internal/limits"
	"kaas/meta"
)

// ownShards returns the partitions of __consumer_offsets that this broker holds, and how many there are in all.
func (m *Manager) ownShards(state *assignment.State) (own []int32, count int32) {
	t := activeByName(state, meta.ConsumerOffsetsTopic)
	if t == nil {
		return nil, 0
	}
	return m.held(t), int32(len(t.Partitions))
}

// eachShard calls work for each own shard that pending lists for a topic, with the names of those
// topics. It returns the shards for which that has succeeded.
func (m *Manager) eachShard(ctx context.Context, own []int32, topics []*assignment.Topic, pending func(*assignment.Removal) []int32,
	work func(ctx context.Context, shard int32, names map[meta.UUID]string) error) (done []int32, err error) {
	ctx, cancel := context.WithTimeout(ctx, limits.TrashCoordinatorWait)
	defer cancel()
	var group sync.WaitGroup
	errs := make([]error, len(own))
	for i, shard := range own {
		names := map[meta.UUID]string{}
		for _, t := range topics {
			if slices.Contains(pending(t.Removal), shard) {
				names[t.ID] = t.Name
			}
		}
		if len(names) > 0 {
			group.Go(func() { errs[i] = work(ctx, shard, names) })
		}
	}
	group.Wait()
	for i, shardErr := range errs {
		if shardErr == nil {
			done = append(done, own[i])
		} else if !errors.Is(shardErr, coord.ErrNotCoordinator) { // else it is not open yet, or has moved on
			err = errors.Join(err, shardErr)
		}
	}
	return done, err
}

func overlap(a, b []int32) bool {
	return slices.ContainsFunc(a, func(shard int32) bool { return slices.Contains(b, shard) })
}

// dropOffsets deletes the committed offsets of removed topics from this broker's shards. Those of a
// Trashed topic are in a file that the log names before they are deleted.
func (m *Manager) dropOffsets(ctx context.Context, state *assignment.State, topics []*assignment.Topic) error {
	own, count := m.ownShards(state)
	topics = slices.DeleteFunc(slices.Clone(topics), func(t *assignment.Topic) bool { return !overlap(t.Removal.Undropped, own) })
	if len(topics) == 0 {
		return nil
	}
	own, topics, saveErr := m.saveOffsets(ctx, own, count, topics)
	undropped := func(r *assignment.Removal) []int32 { return r.Undropped }
	done, dropErr := m.eachShard(ctx, own, topics, undropped, func(ctx context.Context, shard int32, names map[meta.UUID]string) error {
		return m.broker.DropShardOffsets(ctx, shard, names, func(id meta.UUID) bool {
			t := m.log.Current().Topics[id]
			return sameRemoval(t, state.Topics[id]) && slices.Contains(t.Removal.Undropped, shard)
		})
	})
	var edits []edit
	for _, t := range topics {
		if overlap(t.Removal.Undropped, done) {
			edits = append(edits, editRemoval(t, func(_ *assignment.Change, t *assignment.Topic) bool {
				t.Removal.Unsaved, t.Removal.Undropped = without(t.Removal.Unsaved, done), without(t.Removal.Undropped, done)
				return true
			}))
		}
	}
	return errors.Join(saveErr, dropErr, m.commit(ctx, edits))
}

// saveOffsets returns the shards and the topics whose offsets may be deleted.
func (m *Manager) saveOffsets(ctx context.Context, own []int32, count int32, topics []*assignment.Topic) (shards []int32, safe []*assignment.Topic, err error) {
	var mu sync.Mutex
	saved := map[meta.UUID][]meta.CommittedOffset{}
	unsaved := func(r *assignment.Removal) []int32 { return r.Unsaved }
	shards, err = m.eachShard(ctx, own, topics, unsaved, func(ctx context.Context, shard int32, names map[meta.UUID]string) error {
		found, err := m.broker.SaveShardOffsets(ctx, shard, names)
		mu.Lock()
		defer mu.Unlock()
		for id, offsets := range found {
			saved[id] = append(saved[id], offsets...)
		}
		return err
	})
	var edits []edit
	for _, t := range topics {
		offsets := saved[t.ID]
		if len(offsets) == 0 {
			safe = append(safe, t)
			continue
		}
		name, writeErr := callTrash(ctx, m, func() (string, error) {
			entry := trash.NewEntry(entryOf(t).Topic, t.Removal.At, 0, offsets)
			return m.options.Trash.WriteOffsets(entry, t.Removal.Version)
		})
		if err = errors.Join(err, writeErr); writeErr != nil {
			continue
		}
		file := assignment.OffsetsFile{Name: name, Count: len(offsets), Shards: shardsWith(offsets, count)}
		e := editRemoval(t, func(_ *assignment.Change, t *assignment.Topic) bool {
			if without(file.Shards, t.Removal.Unsaved) != nil { // a restore has begun, or the shard's next holder was first
				return false
			}
			t.Removal.Unsaved, t.Removal.Offsets = without(t.Removal.Unsaved, shards), append([]assignment.OffsetsFile{file}, t.Removal.Offsets...)
			return true
		})
		e.done = func() { safe = append(safe, t) }
		edits = append(edits, e)
	}
	err = errors.Join(err, m.commit(ctx, edits))
	return shards, safe, err
}

func shardsWith(offsets []meta.CommittedOffset, count int32) (shards []int32) {
	for _, o := range offsets {
		if shard := coord.PartitionFor(o.Group, count); !slices.Contains(shards, shard) {
			shards = append(shards, shard)
		}
	}
	slices.Sort(shards)
	return shards
}

// restoreOffsets commits the saved offsets of this broker's shards again.
func (m *Manager) restoreOffsets(ctx context.Context, state *assignment.State, topics []*assignment.Topic) (err error) {
	own, count := m.ownShards(state)
	var edits []edit
	for _, t := range topics {
		if t.Phase != assignment.Active && !restoring(t) {
			continue
		}
		for _, file := range t.Removal.Offsets {
			if !overlap(file.Shards, own) {
				continue
			}
			if restoreErr := m.restoreFile(ctx, t, file, own, count); restoreErr != nil {
				if !errors.Is(restoreErr, coord.ErrNotCoordinator) {
					err = errors.Join(err, restoreErr)
				}
				break // an older file must not come first
			}
			edits = append(edits, recordRestored(t, file.Name, own))
		}
	}
	return errors.Join(err, m.commit(ctx, edits))
}

func (m *Manager) restoreFile(ctx context.Context, t *assignment.Topic, file assignment.OffsetsFile, own []int32, count int32) error {
	offsets, err := callTrash(ctx, m, func() ([]meta.CommittedOffset, error) {
		return m.options.Trash.ReadOffsets(t.ID, file.Name)
	})
	if errors.Is(err, trash.ErrLost) { // a damaged file must not keep the records from coming back
		m.logger.Error("the committed offsets in a trash entry cannot be read", "topicId", t.ID.String(), "error", err)
	} else if err != nil {
		return err
	}
	offsets = slices.DeleteFunc(offsets, func(o meta.CommittedOffset) bool {
		shard := coord.PartitionFor(o.Group, count)
		return !slices.Contains(own, shard) || !slices.Contains(file.Shards, shard)
	})
	ctx, cancel := context.WithTimeout(ctx, limits.TrashCoordinatorWait)
	defer cancel()
	return m.broker.RestoreOffsets(ctx, count, t.Name, t.ID, offsets)
}

func recordRestored(seen *assignment.Topic, name string, shards []int32) edit {
	return editRemoval(seen, func(_ *assignment.Change, t *assignment.Topic) bool {
		if t.Phase != assignment.Active && !restoring(t) {
			return false
		}
		var files []assignment.OffsetsFile
		for _, file := range t.Removal.Offsets {
			if file.Name == name {
				file.Shards = without(file.Shards, shards)
			}
			if len(file.Shards) > 0 {
				files = append(files, file)
			}
		}
		t.Removal.Offsets = files
		endRemovalIfDone(t)
		return true
	})
}
