package bucket

// What a cut keeps in memory for a segment, an extent and an aborted transaction.
const (
	segmentHeapBytes = 224
	extentHeapBytes  = 60
	abortedHeapBytes = 36
)

// HeapBytes estimates the part of an entry that grows with the log.
func (p *Partition) HeapBytes() (sum int64) {
	for _, s := range p.Segments {
		sum += int64(segmentHeapBytes + extentHeapBytes*len(s.Extents) + abortedHeapBytes*len(s.Aborted))
	}
	for _, f := range p.Files {
		sum += int64(len(f.Content))
	}
	return sum
}

// HeapBytes is the sum over the partitions. c may be nil.
func (c *Cut) HeapBytes() (sum int64) {
	if c == nil {
		return 0
	}
	for _, p := range c.Partitions {
		sum += p.HeapBytes()
	}
	return sum
}
