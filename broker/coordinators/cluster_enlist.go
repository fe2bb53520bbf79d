package coordinators

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/coord"
	"kaas/coord/txn"
	"kaas/internal/contain"
	"kaas/meta"
	"kaas/netio/peer"
)

// enlist is Enlist in a cluster. One connection carries all calls to a broker, which keeps their order.
func (c *cluster) enlist(request txn.AddRequest, add bool, done func(codes []int16)) {
	unavailable := func() { done(slices.Repeat([]int16{kerr.CoordinatorNotAvailable.Code}, len(request.Partitions))) }
	topic := c.coordinators.topics.Topic(meta.TransactionStateTopic)
	if topic == nil {
		unavailable()
		return
	}
	state := c.Log.Current()
	shard, _ := state.Partition(topic.ID(), coord.PartitionFor(request.TransactionalID, int32(topic.Partitions())))
	if shard.Holder == c.Self {
		c.coordinators.enlistHere(request, add, done)
		return
	}
	c.send(state.Incarnations[shard.Holder], peer.Enlist, encodeEnlist(request, add), func(response []byte, err error) {
		codes, ok := c.codesOf(response, err, len(request.Partitions))
		defer contain.Fatal() // done cannot run twice
		if ok {
			done(codes)
		} else {
			unavailable()
		}
	})
}

// serveEnlist never forwards: the sender tries again with a newer assignment.
func (c *cluster) serveEnlist(body []byte, respond func([]byte, error)) {
	request, add, err := decodeEnlist(body)
	if err != nil {
		respond(nil, err)
		return
	}
	c.coordinators.enlistHere(request, add, func(codes []int16) { respond(encodeCodes(codes), nil) })
}

// codesOf reads a peer's response, which has one error code for each of n partitions.
func (c *cluster) codesOf(response []byte, err error, n int) (codes []int16, ok bool) {
	if err == nil {
		codes, err = decodeCodes(response, n)
	}
	if err != nil {
		// Failures are ordinary while a broker restarts, and package peer warns of broken connections.
		c.coordinators.logger.Debug("a request to another broker failed", "error", err)
	}
	return codes, err == nil
}
