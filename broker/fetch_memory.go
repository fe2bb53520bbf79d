package broker

import (
	"math/bits"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"kaas/internal/base/budget"
	"kaas/internal/base/monotonic"
)

const (
	fetchPartitionBytes = int64(unsafe.Sizeof(fetchPartition{})) + 8 // with namedPartitions
	// parkedFetchBytes is the operation, the request and the slot of a parked fetch.
	parkedFetchBytes = 1 << 10
	// parkedFrameBytes is the largest frame that a parked fetch keeps.
	parkedFrameBytes = 1 << 10
	// narrowFetchBytes: only fetches up to this size may use the last of the parking memory.
	narrowFetchBytes = 32 << 10

	// Fetches that cannot be parked are paced to one per unparkedFetchTime, plus
	// unparkedPartitionTime for each partition. That is about ten times their CPU time.
	unparkedFetchTime     = 100 * time.Microsecond
	unparkedPartitionTime = 4 * time.Microsecond
	unparkedMinPause      = 100 * time.Millisecond
	unparkedMaxPause      = 5 * time.Second
)

// parking bounds the memory of parked fetches and share fetches to a quarter of the minimum for
// requests, plus a loan. They may wait for weeks, so nothing ever waits for that memory, and they
// borrow only what state could have taken.
//
// A fetch that does not fit is answered at once with what there is. Its connection is then not read
// for a part of the time that it would have waited. So the client does not spin, and its next fetch
// waits in the socket.
type parking struct {
	share     *budget.Share
	usedBytes atomic.Int64
	// pacedUntil is the monotonic time up to which pauses have been given out.
	pacedUntil atomic.Int64
}

func (p *parking) take(bytes int64) bool {
	wanted := p.usedBytes.Add(bytes)
	if bytes > narrowFetchBytes {
		wanted += p.share.MinimumBytes() / 16
	}
	if own := p.share.MinimumBytes() / 4; wanted > own && wanted > own+p.loanBytes() {
		p.usedBytes.Add(-bytes)
		return false
	}
	p.share.Take(bytes)
	return true
}

// loanBytes leaves half of what the share can borrow to frames.
func (p *parking) loanBytes() int64 {
	return min(p.share.SpareStateBytes(), (p.share.LimitBytes()-p.share.MinimumBytes())/2)
}

func (p *parking) release(bytes int64) {
	if bytes > 0 {
		p.usedBytes.Add(-bytes)
		p.share.Release(bytes)
	}
}

// pause mutes the connection of a fetch that could not be parked.
func (p *parking) pause(c *connection, partitions int, maxWait time.Duration) {
	p.share.CountEvictions(1)
	now := monotonic.Nanos(time.Now())
	pause := time.Duration(max(p.pacedUntil.Load()-now, 0))
	pause += unparkedFetchTime + time.Duration(partitions)*unparkedPartitionTime
	pause = min(pause, unparkedMaxPause)
	p.pacedUntil.Store(now + int64(pause)) // a lost update only shortens a pause
	if c.conn != nil {
		c.conn.Mute(min(max(pause, unparkedMinPause), maxWait))
	}
}

// reserveParking moves the fetch from the memory for responses to that for parked fetches.
func (o *fetchOperation) reserveParking() bool {
	if o.parkedBytes > 0 { // it was parked before a move
		return true
	}
	if o.request.FrameBytes() > parkedFrameBytes {
		o.copyNames()
		o.request.ReleaseFrame()
	}
	bytes := parkedFetchBytes + int64(cap(o.partitions))*fetchPartitionBytes + int64(cap(o.names))
	if !o.broker.data.parking.take(bytes) {
		return false
	}
	o.parkedBytes = bytes
	o.request.ReleaseAnswer()
	return true
}

// copyNames makes the topic names independent of the frame.
func (o *fetchOperation) copyNames() {
	if o.usesTopicIDs() || o.session != nil {
		return
	}
	var last []byte
	for i := range o.partitions {
		p := &o.partitions[i]
		if string(p.topicName) != string(last) {
			o.names = append(o.names, p.topicName...)
			last = o.names[len(o.names)-len(p.topicName):]
		}
		p.topicName = last
	}
}

// fetchPools has finished operations by size, so that a narrow fetch does not park with the memory
// of a wide one. Each doubling has 1<<fetchClassBits sizes, so at most a 16th of one is unused.
var fetchPools [(fetchPoolShift-fetchClassBits+1)<<fetchClassBits + 1]sync.Pool

const fetchClassBits = 4

// fetchClassShift is the logarithm of the distance between the sizes around this one.
func fetchClassShift(partitions int) int { return bits.Len(uint(partitions) >> (fetchClassBits + 1)) }

// fetchCapacity is the room that an operation for so many partitions has.
func fetchCapacity(partitions int) int {
	if partitions > fetchPartitionsKept {
		return partitions
	}
	mask := 1<<fetchClassShift(partitions) - 1
	return (max(partitions, 1) + mask) &^ mask
}

func fetchPoolOf(capacity int) *sync.Pool {
	shift := fetchClassShift(capacity)
	return &fetchPools[shift<<fetchClassBits+capacity>>shift]
}

func newFetchOperation(capacity int) *fetchOperation {
	if capacity <= fetchPartitionsKept {
		if o, pooled := fetchPoolOf(capacity).Get().(*fetchOperation); pooled {
			return o
		}
	}
	o := &fetchOperation{partitions: make([]fetchPartition, 0, capacity)}
	o.deadline.Owner = o
	o.woken.Run = o.run
	o.cold.Run = o.runCold
	return o
}
