package coordinators

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth"
	"kaas/codec"
	"kaas/coord"
	"kaas/coord/share"
	"kaas/internal/clock"
	"kaas/internal/contain"
	"kaas/logstore"
	"kaas/meta"
)

// shareState connects the Store of this broker to the share coordinators.
type shareState struct {
	c      *Coordinators
	client *share.Client
	shards coordinator[*share.Machine]
	// creating is set while the topic is being created.
	creating atomic.Bool
	// deletedTopics is the argument of DropDeletedTopics, for shards that load later.
	deletedTopics atomic.Pointer[func(meta.UUID) bool]
	damage        atomic.Int64

	// pruneMu is held for reading while records are deleted, so that close can wait for that.
	pruneMu sync.RWMutex
	// +checklocks:pruneMu
	closed bool
}

// ShareState is the durable state of share partitions, wherever their coordinators are.
func (c *Coordinators) ShareState() share.Store { return c.shares.client }

func (c *Coordinators) addShareKind() {
	s := &shareState{c: c}
	s.client = share.NewClient(s, clock.FromMillis(c.config.ShareCoordinatorWriteTimeoutMs))
	s.shards = addKind(c, s.newMachine, &kind{
		name: "share", topic: meta.ShareGroupStateTopic, keyType: coordinatorShare, errorCode: share.ErrorCode, checkKey: c.checkShareKey,
	})
	s.shards.runtime, c.shares = shareRuntime{s.shards.Runtime, s}, s
}

// checkShareKey accepts "group:topic id:partition". The group may have colons.
func (c *Coordinators) checkShareKey(r *codec.Request, key string) *kerr.Error {
	if r.Version < 6 {
		return kerr.InvalidRequest
	}
	if !c.allowed(r, auth.OperationClusterAction, auth.ResourceCluster, auth.ClusterName) {
		return kerr.ClusterAuthorizationFailed
	}
	second := strings.LastIndexByte(key, ':')
	first := strings.LastIndexByte(key[:max(second, 0)], ':')
	if first < 0 || strings.TrimSpace(key[:first]) == "" {
		return kerr.InvalidRequest
	}
	_, idErr := meta.ParseUUID(key[first+1 : second])
	if _, err := strconv.ParseInt(key[second+1:], 10, 32); err != nil || idErr != nil {
		return kerr.InvalidRequest
	}
	return nil
}

func (s *shareState) newMachine(shard int32) *share.Machine {
	stored, _ := s.shards.logs.Load(shard)
	log, _ := stored.(*logstore.Partition) // nil only if the load is cancelled already
	return share.NewMachine(share.MachineConfig{
		UpdatesPerSnapshot: s.c.config.ShareCoordinatorSnapshotUpdateRecordsPerSnapshot,
		PruneIntervalMs:    int64(s.c.config.ShareCoordinatorStateTopicPruneIntervalMs),
		Log:                prunedLog{s, log},
		Memory:             s.c.groupMemory,
		Deleted:            s.deleted, Damage: &s.damage, Logger: s.c.logger.With("room", "sharestate", "shard", shard),
	})
}

func (s *shareState) deleted(id [16]byte) bool {
	deleted := s.deletedTopics.Load()
	return (s.c.mode.deleted(id) || deleted != nil && (*deleted)(id)) && s.c.topics.TopicByID(id) == nil
}

// TopicsDestroyed deletes the state of the topics' share partitions, which stays while a topic is in
// the trash. It keeps the slice.
func (c *Coordinators) TopicsDestroyed(ids [][16]byte) {
	c.shares.tellOfDeletion(func(m *share.Machine, t *coord.Turn) { m.TopicsDestroyed(t, ids) })
}

func (s *shareState) tellOfDeletion(run func(*share.Machine, *coord.Turn)) {
	for _, shard := range s.shards.Shards() {
		s.shards.Post(shard, coord.Event[*share.Machine]{
			Run: run,
			Refused: func(err error) {
				if !errors.Is(err, coord.ErrNotCoordinator) { // else the next load looks for them
					s.c.logger.Warn("a share coordinator was not notified of deleted topics, and keeps their state", "shard", shard, "error", err)
				}
			},
		})
	}
}

// Send implements share.Transport.
func (s *shareState) Send(r *share.StateRequest, done func(share.State, *kerr.Error)) {
	topic := s.c.topics.Topic(meta.ShareGroupStateTopic)
	if topic != nil {
		s.c.mode.sendShareState(topic, coord.PartitionFor(r.Key.String(), int32(topic.Partitions())), r, done)
		return
	}
	if s.c.topicsLoaded.Load() && s.creating.CompareAndSwap(false, true) && !s.c.submitWork(func() {
		defer s.creating.Store(false)
		s.c.createTopic(meta.ShareGroupStateTopic)
	}) {
		s.creating.Store(false)
	}
	done(share.State{}, kerr.CoordinatorNotAvailable)
}

func (s *shareState) submit(shard int32, r *share.StateRequest, resume func(share.State, *kerr.Error)) {
	done := func(state share.State, err *kerr.Error) {
		defer contain.Fatal() // the caller goes on here with its own locks, which no reload releases
		resume(state, err)
	}
	s.shards.Submit(shard, coord.Event[*share.Machine]{
		Key:     r.Key.Group,
		Run:     func(m *share.Machine, t *coord.Turn) { m.Handle(t, r, coord.Once2(t, done)) },
		Refused: func(error) { done(share.State{}, kerr.CoordinatorNotAvailable) },
	})
}

// Exists implements share.Transport.
func (s *shareState) Exists(key share.Key) bool {
	topic := s.c.topics.TopicByID(key.TopicID)
	return topic != nil && key.Partition >= 0 && int(key.Partition) < topic.Partitions()
}

// TellLeader implements share.Transport.
func (s *shareState) TellLeader(key share.Key, done func()) { s.c.mode.tellShareLeader(key, done) }

// ConfirmLeader implements share.Transport.
func (s *shareState) ConfirmLeader(key share.Key, leaderEpoch int32, done func(bool)) {
	s.c.mode.confirmShareLeader(key, leaderEpoch, done)
}

func (a alone) sendShareState(_ Topic, shard int32, r *share.StateRequest, done func(share.State, *kerr.Error)) {
	a.c.shares.submit(shard, r, done)
}

func (alone) tellShareLeader(_ share.Key, done func())                 { done() }
func (alone) confirmShareLeader(_ share.Key, _ int32, done func(bool)) { done(true) }
func (alone) deleted(meta.UUID) bool                                   { return false }

// restore stores the states that `kaas restore --topic` has taken from a backup, and waits for them.
func (s *shareState) restore(ctx context.Context, id meta.UUID, saved []meta.CommittedOffset) error {
	if len(saved) > 0 && !s.c.topicsLoaded.Load() { // the caller would wait for itself
		return fmt.Errorf("%s is not served yet", meta.ShareGroupStateTopic)
	}
	results := make(chan *kerr.Error, len(saved))
	for _, o := range saved {
		key, state := share.Key{Group: o.Group, TopicID: id, Partition: o.Partition}, share.State{}
		if err := state.Unmarshal([]byte(o.ShareState)); err != nil { // it must not keep the records from coming back
			state = share.State{StartOffset: max(o.Offset, 0), CompleteCount: -1}
			s.c.logger.Error("the state of a share partition in a trash entry cannot be read, so its group may get accepted records again",
				"partition", key.String(), "error", err)
		}
		s.client.Restore(key, state, func(err *kerr.Error) { results <- err })
	}
	for range saved {
		select {
		case err := <-results:
			if err != nil {
				return fmt.Errorf("the state of share groups: %w", err)
			}
		case <-ctx.Done():
			return fmt.Errorf("a share coordinator does not respond: %w", ctx.Err())
		}
	}
	return nil
}

// prunedLog implements share.ShardLog.
type prunedLog struct {
	shares *shareState
	log    *logstore.Partition
}

func (l prunedLog) EndOffset() int64 { return l.log.LogEndOffset() }

func (l prunedLog) DeleteBefore(offset, needed int64) (bool, error) {
	defer contain.Fatal()
	l.shares.pruneMu.RLock()
	defer l.shares.pruneMu.RUnlock()
	if l.shares.closed || min(l.log.DurableOffset(), l.log.HighWatermark()) < needed {
		return false, nil
	}
	_, err := l.log.DeleteRecords(offset)
	return err == nil, err
}

// shareRuntime adds to the runtime what only this kind needs.
type shareRuntime struct {
	*coord.Runtime[*share.Machine]
	shares *shareState
}

func (r shareRuntime) Close(ctx context.Context) error {
	r.shares.client.Close()
	err := r.Runtime.Close(ctx)
	r.shares.pruneMu.Lock()
	defer r.shares.pruneMu.Unlock()
	r.shares.closed = true
	return err
}
