package broker

import (
	"math/bits"
	"sync"
	"unsafe"

	"kaas/broker/purgatory"
)

const (
	fetchPartitionBytes = int64(unsafe.Sizeof(fetchPartition{})) + 8 // with namedPartitions
	// parkedFrameBytes is the largest frame that a parked fetch keeps.
	parkedFrameBytes = 1 << 10
)

// reserveParking moves the fetch from the memory for responses to that for parked fetches.
func (o *fetchOperation) reserveParking() bool {
	if o.parkedBytes > 0 { // it was parked before a move
		return true
	}
	if o.request.FrameBytes() > parkedFrameBytes {
		o.copyNames()
		o.request.ReleaseFrame()
	}
	bytes := purgatory.RequestBytes + int64(cap(o.partitions))*fetchPartitionBytes + int64(cap(o.names))
	if !o.broker.data.purgatory.Memory.Take(bytes) {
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
	o.parked.Continue = o.wake
	o.woken.Run = o.run
	o.cold.Run = o.runCold
	return o
}
