package userkeys

import (
	"context"
	"maps"

	"kaas/auth"
	"kaas/meta"
)

// Prepare reconciles users and writes each key Secret once. A write holds all keys of its Secret,
// and etcd keeps every version until it compacts, so one write for each of 10,000 users would be
// gigabytes. A user whose keys were not stored is left to Reconcile.
func (k *Keeper) Prepare(ctx context.Context, users []*meta.KafkaUser) {
	for i := range k.shards {
		k.shards[i].staged = auth.KeyRecords{}
	}
	for _, user := range users {
		state, err := k.Reconcile(ctx, user)
		if err != nil || state.Problem == reasonSecretUnavailable {
			break // the others would probably fail too, and then again in Reconcile
		}
	}
	for i := range k.shards {
		k.storeStaged(ctx, &k.shards[i])
	}
}

// put stores a user's keys, or leaves them to the end of Prepare. Inherited keys do not wait,
// because their former record is about to be removed.
func (k *Keeper) put(ctx context.Context, u *subject, keys *auth.KeyRecord) error {
	if u.shard.staged != nil && u.formerUID == "" {
		u.shard.staged[u.Metadata.UID] = keys
		return nil
	}
	return k.storeChanged(ctx, u.shard, auth.KeyRecords{u.Metadata.UID: keys})
}

func (k *Keeper) storeStaged(ctx context.Context, s *shard) {
	staged := s.staged
	s.staged = nil
	if len(staged) == 0 {
		return
	}
	if err := k.storeChanged(ctx, s, staged); err != nil {
		k.logger.Debug("cannot store the keys of several users; trying each", "error", err)
		for uid := range staged {
			if user := k.users[uid]; user != nil {
				user.settled = false
			}
		}
	}
}

func (k *Keeper) storeChanged(ctx context.Context, s *shard, changed auth.KeyRecords) error {
	next := maps.Clone(s.records)
	maps.Copy(next, changed)
	return k.store(ctx, s, next)
}
