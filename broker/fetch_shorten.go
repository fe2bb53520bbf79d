package broker

import (
	"errors"
	"math"
	"math/rand/v2"

	"kaas/auth/quota"
	"kaas/logstore"
)

// A fetch first reads what Kafka would send. If the broker's memory or the user's quota allows less,
// the response is then shortened evenly. Many consumers work on the partitions of a response side by
// side, so a response that ended after its first partitions would leave most of their workers idle.

const (
	// quotaFetchMs of a user's quota is the most that one response takes, so that the throttle after
	// it is short.
	quotaFetchMs = 1_000
	// quotaFetchBytes is the least that a quota shortens a response to, and all that a user in debt
	// gets. Each of its connections is answered after the longest throttle, whatever the user owes.
	quotaFetchBytes = 1 << 20
)

// quotaLimitBytes returns how many bytes of records the user's quota allows in this response.
func (c *connection) quotaLimitBytes() int {
	bytes := c.quota.FetchBytesIn(quotaFetchMs)
	if bytes == math.MaxInt32 {
		return math.MaxInt32
	}
	if bytes <= quotaFetchBytes || c.quota.Charge(quota.Consume, 0) > 0 {
		return quotaFetchBytes
	}
	return int(bytes)
}

// shorten reads the partitions with the most records again, so that the response has at most
// limitBytes. Only one batch may exceed that. It returns true if a cold worker must continue.
func (o *fetchOperation) shorten(limitBytes int, blocking bool) (cold bool) {
	level, left, large := o.evenLevel(limitBytes)
	first := true
	// If there is no room for a batch of each partition, the last ones get nothing. A random start
	// keeps those from being the same in every response.
	start := rand.IntN(len(o.partitions)) // #nosec G404: no secret
	for i := range o.partitions {
		p := &o.partitions[(start+i)%len(o.partitions)]
		hadBytes := p.slice.Len
		if hadBytes <= level {
			continue
		}
		p.dropRecords()
		if left > 0 || first {
			err := p.read(o, min(left/large, hadBytes), true, blocking)
			if errors.Is(err, logstore.ErrWouldBlock) {
				return true
			}
			if err != nil {
				p.fail(o.broker, err)
			}
			o.urgent = o.urgent || p.code != 0 || p.divergingEpoch >= 0
		}
		if p.slice.Len > left && !first {
			p.dropRecords()
		}
		first = first && p.slice.Len == 0
		left = max(left-p.slice.Len, 0)
		large--
		o.readable += p.slice.Len - hadBytes
	}
	return false
}

// evenLevel divides limitBytes evenly. Partitions with at most level bytes keep them all. The large
// others share what those leave.
func (o *fetchOperation) evenLevel(limitBytes int) (level, left, large int) {
	for {
		left, large = limitBytes, 0
		for i := range o.partitions {
			if bytes := o.partitions[i].slice.Len; bytes > level {
				large++
			} else {
				left -= bytes
			}
		}
		if large == 0 || left/large <= level {
			return level, left, large
		}
		level = left / large
	}
}

// dropRecords takes the partition's records out of the response.
func (p *fetchPartition) dropRecords() {
	if p.slice.Len > 0 {
		p.slice.Release()
		p.slice = logstore.Slice{}
	}
	p.abortedFrom, p.abortedTo = 0, 0
}
