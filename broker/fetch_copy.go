package broker

import (
	"math"

	"kaas/codec"
	"kaas/internal/base/bufpool"
	"kaas/internal/base/limits"
	"kaas/logstore"
)

// On a network volume sendfile and reads of a map can wait for the server, even for cached pages. So the cold workers copy the
// records of a Fetch into one buffer, and the event loop sends from that. They check each batch, because NFS reads a page that
// the server has refused as zeros, and many clients check no CRC. Records from the bucket are in a local cache, and
// leave as file ranges also in such a response.

// reserveFetch is Request.Need for a Fetch or ShareFetch. One that has begun has changed its session
// and cannot wait for memory. So if the connection's last one could not copy its records, this one
// waits for that memory too, and must not read more than maxBytes.
func (b *Broker) reserveFetch(r *codec.Request, bytes int64) (maxBytes int, reserved bool) {
	c := connectionOf(r)
	if !b.data.copiesRecords || c.copyBytes.Load() == 0 {
		return math.MaxInt32, r.Need(bytes)
	}
	maxBytes = bufpool.Capacity(max(int(c.copyBytes.Load()), shareReadBytes))
	// A ShareFetch may copy a part of its records twice.
	if !r.Need(bytes + 2*int64(maxBytes)) {
		return 0, false
	}
	c.copyBytes.Store(0)
	return maxBytes, true
}

// collectCopies is collect for a network volume. It runs on a cold worker.
func (o *fetchOperation) collectCopies() {
	o.releaseCopies() // of an attempt that was held for a move
	o.maxBytes = min(o.maxBytes, limits.NetworkFetchBytes)
	o.minBytes = min(o.minBytes, o.maxBytes)
	o.collect(true)
	if o.readable > 0 && o.satisfied() {
		o.copyRecords()
	}
}

// copyRecords replaces each slice on the network by one whose Mem and Offset refer to o.copied. While the memory for responses is in
// use the response leaves without records, and the next fetch waits for that memory: see reserveFetch.
func (o *fetchOperation) copyRecords() {
	size := 0
	for i := range o.partitions {
		if s := &o.partitions[i].slice; s.OnNetwork() {
			size += s.Len
		}
	}
	if size == 0 {
		return
	}
	if o.copied = o.request.CountedBuffer(size); o.copied == nil {
		o.releaseSlices()
		connectionOf(o.request).copyBytes.Store(int64(size))
		o.readable, o.available, o.urgent = 0, 0, true
		for i := range o.partitions {
			p := &o.partitions[i]
			p.available, p.abortedFrom, p.abortedTo = 0, 0, 0
		}
		return
	}
	at := 0
	for i := range o.partitions {
		p := &o.partitions[i]
		if p.slice.Len == 0 || !p.slice.OnNetwork() {
			continue
		}
		o.readable -= p.slice.Len
		if err := copySlice(p.state.log, &p.slice, o.copied, at); err != nil {
			o.urgent = true
			p.fail(o.broker, err)
		}
		o.readable, at = o.readable+p.slice.Len, at+p.slice.Len
	}
}

// copySlice replaces a slice by its intact batches, copied to position at of a buffer. After an error it is empty.
func copySlice(log *logstore.Partition, s *logstore.Slice, to *bufpool.Buf, at int) error {
	n, err := log.CopyIntact(s, to.B[at:at+s.Len])
	if s.Release(); err != nil {
		*s = logstore.Slice{}
		return err
	}
	*s = logstore.Slice{FD: -1, Offset: int64(at), Len: n, Mem: to.B[at : at+n], VisibleEnd: s.VisibleEnd}
	return nil
}

func (o *fetchOperation) releaseCopies() {
	if o.copied != nil {
		o.copied.Release()
		o.copied = nil
	}
}
