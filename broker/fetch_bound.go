package broker

import "kaas/internal/base/limits"

const (
	// fetchAnswerPartitionBytes for each partition of a fetch may be in its answer, where that is more, up to fetchWideAnswerBytes:
	// a partition costs each fetch about as much as sending a kilobyte does, with records or without.
	fetchAnswerPartitionBytes = 8 << 10
	fetchWideAnswerBytes      = 8 << 20
	// fetchQuotaMs of a user's quota is the most that a distant consumer's answer grows to.
	fetchQuotaMs = 100
)

// kaas answers with less than a client takes, and so has to see to it that each partition gets its share.

// answerBound is how many bytes an answer may have, whatever max_bytes says: what
// the socket takes at once, but all that a single partition asks for.
// What is beyond would wait here until the client has read the rest, and its bytes
// would have left the processor's cache; the client asks again in less time, unless
// it has to name many partitions, or is distant.
func (o *fetchOperation) answerBound(hasQuota bool) int {
	bound, buffer := limits.FetchAnswerBytes, int(o.broker.Config.SocketSendBufferBytes)
	if buffer < 0 {
		return o.maxBytes // the system's buffer grows
	}
	bound = max(bound, 2*buffer*4/5) // the system doubles it, and counts its own bytes for each segment against that
	if !hasQuota {                   // each connection of a user gets an answer after the longest throttle, whatever is owed
		bound = max(bound, min(len(o.partitions)*fetchAnswerPartitionBytes, fetchWideAnswerBytes))
	}
	if c := connectionOf(o.request); c.conn != nil {
		if pathBytes := c.conn.ResponseBytes(c.fetchTurn.Load() != 0); pathBytes > bound {
			bound = max(bound, min(pathBytes, int(c.quota.FetchBytesIn(fetchQuotaMs))))
		}
	}
	for i := range o.partitions {
		bound = max(bound, int(o.partitions[i].maxBytes))
	}
	if o.minBytes > bound {
		// Cut answers would let some partitions fall behind, which then can't make up min_bytes by themselves and wait each time.
		return o.maxBytes
	}
	return bound
}

// leader is the partition at which reading begins, and its turn; 0 and 0 as long as answers are not cut.
//
// Clients that take 50 MiB expect all partitions in each answer, so their own rotation (KIP-74) won't do: some have none, some count
// idle partitions, and to a session the few bytes that another partition has left are a whole turn. After a cut answer, the partitions
// that have records lead one after the other, in an order that is the broker's.
func (o *fetchOperation) leader() (at int, turn uint64) {
	last := connectionOf(o.request).fetchTurn.Load()
	if last == 0 || !o.shortened {
		return 0, 0
	}
	for i := range o.partitions {
		p := &o.partitions[i]
		// The differences wrap around, so last itself is the farthest.
		if p.refused == nil && (turn == 0 || p.state.Serial-last-1 < turn-last-1) && p.fetchOffset < p.visibleEnd(o) {
			at, turn = i, p.state.Serial
		}
	}
	return at, turn
}
