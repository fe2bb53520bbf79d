package telemetry

// instanceHeapBytes is an instance with its subscription and its places in the map and the list.
const instanceHeapBytes = 640

// heapBytes leaves out the values.
func (in *instance) heapBytes() int64 {
	r := &in.resource
	return instanceHeapBytes + textHeapBytes(in.principal, in.clientID, in.software, in.version,
		r.rack, r.groupID, r.groupInstanceID, r.groupMemberID, r.transactionalID)
}

// sampleHeapBytes is a sample without its labels.
const sampleHeapBytes = 112

func samplesHeapBytes(samples ...sample) (sum int64) {
	for i := range samples {
		s := &samples[i]
		sum += sampleHeapBytes + textHeapBytes(s.name, s.topic, s.partition, s.nodeID, s.attributes)
	}
	return sum
}

func textHeapBytes(texts ...string) (sum int64) {
	const granule = 16
	for _, text := range texts {
		sum += int64((len(text) + granule - 1) / granule * granule)
	}
	return sum
}

// makeRoom removes instances without values, other than keep, until so many more bytes fit.
func (all *instances) makeRoom(sizeBytes int64, keep *instance) bool {
	for all.held.Bytes()+sizeBytes > all.held.RoomBytes() {
		oldest := all.idle.Front()
		if oldest == nil || oldest == keep.idle {
			all.share.CountRefusal()
			return false
		}
		all.remove(oldest.Value.(*instance))
		all.share.CountEvictions(1)
	}
	return true
}
