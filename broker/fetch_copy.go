package broker

import (
	"math"

	"kaas/broker/fetchreply"
	"kaas/codec"
)

// On a network volume sendfile and reads of a map can wait for the server, even for cached pages. So the cold workers copy the
// records of a Fetch into one buffer, and the event loop sends from that. They check each batch, because NFS reads a page that
// the server has refused as zeros, and many clients check no CRC. Records from the bucket are in a local cache, and
// leave as file ranges also in such a response.

// leastCopyBytes is the size below which a fetch waits for memory instead of getting shorter.
const leastCopyBytes = 256 << 10

// reserveFetch is Request.Need for a Fetch, which must not send more than maxBytes of records.
func (b *Broker) reserveFetch(r *codec.Request, bytes int64) (maxBytes int, reserved bool) {
	if !b.data.copiesRecords {
		return math.MaxInt32, r.Need(bytes)
	}
	return connectionOf(r).copies.Reserve(r, bytes)
}

// collectCopies is collect for a network volume. It runs on a cold worker.
func (o *fetchOperation) collectCopies() {
	o.releaseCopies() // of an attempt that was held for a move
	o.limitBytes = min(o.limitBytes, fetchreply.CopyLimitBytes(o.request))
	o.minBytes = min(o.minBytes, o.limitBytes)
	o.collect(true)
	if o.readable > 0 && o.satisfied() {
		o.copyRecords()
	}
}

// networkBytes returns the size of the records that must be copied.
func (o *fetchOperation) networkBytes() (bytes int) {
	for i := range o.partitions {
		if s := &o.partitions[i].slice; s.OnNetwork() {
			bytes += s.Len
		}
	}
	return bytes
}

// reserveCopies sets o.copied, and halves the response while there is no memory for it. It returns
// false if that does not help.
func (o *fetchOperation) reserveCopies() bool {
	bytes := o.networkBytes()
	for limitBytes := o.readable / 2; bytes > 0 && limitBytes >= leastCopyBytes; limitBytes /= 2 {
		o.copied = o.request.CountedBuffer(bytes)
		if o.copied != nil {
			return true
		}
		o.shorten(limitBytes, true)
		bytes = o.networkBytes()
	}
	if bytes == 0 {
		return true
	}
	o.copied = connectionOf(o.request).copies.Buffer(o.request, bytes)
	return o.copied != nil
}

// copyRecords replaces each slice on the network by one whose Mem and Offset refer to o.copied. While the memory for responses is in
// use the response leaves without records, and the next fetch waits for that memory: see reserveFetch.
func (o *fetchOperation) copyRecords() {
	if !o.reserveCopies() {
		o.readable, o.available, o.urgent = 0, 0, true
		for i := range o.partitions {
			o.partitions[i].dropRecords()
			o.partitions[i].available = 0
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
		if err := fetchreply.CopySlice(p.state.Log, &p.slice, o.copied, at); err != nil {
			o.urgent = true
			p.fail(o.broker, err)
		}
		o.readable, at = o.readable+p.slice.Len, at+p.slice.Len
	}
}

func (o *fetchOperation) releaseCopies() {
	if o.copied != nil {
		o.copied.Release()
		o.copied = nil
	}
}
