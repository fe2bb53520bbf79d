package coordinators

import (
	"context"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/cluster/assignment"
	"kaas/coord/share"
	"kaas/internal/contain"
	"kaas/internal/limits"
	"kaas/meta"
	"kaas/netio/peer"
)

// sendShareState goes by the assignment. A request that has failed is never handled after its retry: package
// peer sees to that for one broker, and a deposed coordinator cannot commit.
func (c *cluster) sendShareState(topic Topic, shard int32, r *share.StateRequest, done func(share.State, *kerr.Error)) {
	assigned := c.Log.Current()
	p, _ := assigned.Partition(topic.ID(), shard)
	if p.Holder == c.Self {
		c.coordinators.shares.submit(shard, r, done)
		return
	}
	c.send(assigned.Incarnations[p.Holder], peer.ShareState, r.Marshal(), func(response []byte, err error) {
		var state share.State
		reader := kbin.Reader{Src: response}
		code := reader.Int16()
		if err == nil {
			err = state.Unmarshal(reader.Src)
		}
		if err != nil {
			c.coordinators.logger.Debug("a request to a share coordinator failed", "error", err)
			state, code = share.State{}, kerr.CoordinatorNotAvailable.Code
		}
		defer contain.Fatal() // done cannot run twice
		done(state, kerr.TypedErrorForCode(code))
	})
}

// serveShareState never forwards: the sender tries again with a newer assignment.
func (c *cluster) serveShareState(body []byte, respond func([]byte, error)) {
	shares, r := c.coordinators.shares, new(share.StateRequest)
	if err := r.Unmarshal(body); err != nil {
		respond(nil, err)
		return
	}
	done := func(state share.State, err *kerr.Error) {
		var code int16
		if err != nil {
			code = err.Code
		}
		respond(append(kbin.AppendInt16(nil, code), state.Marshal()...), nil)
	}
	if r.Op == share.OpReplaced {
		shares.client.Replaced(r.Key)
		done(share.State{}, nil)
	} else if shard, ok := shares.shards.partitionOf(r.Key.String()); ok {
		shares.submit(shard.Partition, r, done)
	} else {
		done(share.State{}, kerr.CoordinatorNotAvailable)
	}
}

// tellShareLeader ignores a failure, because the next write of that leader is fenced.
func (c *cluster) tellShareLeader(key share.Key, done func()) {
	assigned := c.Log.Current()
	if p, ok := assigned.Partition(key.TopicID, key.Partition); ok && p.Holder != c.Self {
		r := share.StateRequest{Op: share.OpReplaced, Key: key}
		c.send(assigned.Incarnations[p.Holder], peer.ShareState, r.Marshal(), func([]byte, error) {
			defer contain.Fatal() // done cannot run twice
			done()
		})
		return
	}
	done()
}

func (c *cluster) confirmShareLeader(key share.Key, leaderEpoch int32, done func(bool)) {
	if !c.coordinators.submitWork(func() {
		ctx, cancel := context.WithTimeout(context.Background(), limits.PeerTimeout)
		defer cancel()
		assigned, err := c.Log.Refresh(ctx)
		if err != nil {
			c.warnings.Warn(c.coordinators.logger, "the leader of a share partition cannot read the assignment", "error", err)
			done(false)
			return
		}
		p, ok := assigned.Partition(key.TopicID, key.Partition)
		done(ok && p.Holder == c.Self && p.Epoch == leaderEpoch)
	}) {
		done(false)
	}
}

func (c *cluster) deleted(id meta.UUID) bool { return isDeleted(c.Log.Current(), id) }

func isDeleted(state *assignment.State, id meta.UUID) bool {
	topic := state.Topics[id]
	return topic != nil && topic.Phase == assignment.Deleted
}

// dropDeletedShareState tells the shards when a topic has become Deleted. One that loads later looks for itself.
func (c *cluster) dropDeletedShareState(ctx context.Context) {
	told := &assignment.State{}
	for {
		assigned := c.Log.Current()
		var news [][16]byte
		for id := range assignment.ChangedTopics(told, assigned) {
			if isDeleted(assigned, id) && !isDeleted(told, id) {
				news = append(news, id)
			}
		}
		told = assigned
		if len(news) > 0 {
			c.coordinators.TopicsDestroyed(news)
		}
		select {
		case <-c.Log.Changed(assigned.Version):
		case <-ctx.Done():
			return
		}
	}
}
