// Package skim reads a Produce request that does not fit the broker's memory, and drops its records.
//
// A producer whose connection is closed sends the same request again without end. It reports only an
// error for each of its partitions, whose numbers are spread over the whole request. So the request
// is read in pieces and rewritten with a marker in place of each partition's records. The ordinary
// handler then validates, authorizes and answers the result.
package skim

import (
	"encoding/binary"
	"errors"
)

const (
	// MaxBytes bounds a request without its records.
	MaxBytes = 1 << 20
	// marker is too short for a batch, so no valid request has it.
	marker = "skimmed"

	versionWithTransactions = 3
	versionFlexible         = 9
	versionWithTopicIDs     = 13
)

// ErrInvalid is returned for a request that cannot be answered.
var ErrInvalid = errors.New("the Produce request is malformed, or exceeds 1 MiB without its records")

// IsProduce reports whether a request that begins with head is a Produce.
func IsProduce(head []byte) bool { return len(head) >= 2 && binary.BigEndian.Uint16(head) == 0 }

// Dropped reports whether a partition's records are the marker.
func Dropped(records []byte) bool { return string(records) == marker }

// Produce skims one request. The zero value is ready for its first byte after the length.
type Produce struct {
	kept      []byte
	pending   []byte // the start of an incomplete part
	dropBytes int    // of the current records

	next               part
	version            int
	topics, partitions int // that have not begun
}

type part uint8

const (
	requestStart part = iota
	topicStart
	partitionStart
	partitionEnd
	requestEnd
)

// Add takes the next bytes of the request.
func (p *Produce) Add(data []byte) error {
	if len(p.pending) > 0 {
		p.pending = append(p.pending, data...)
		data = p.pending
	}
	for complete := true; complete; {
		dropped := min(p.dropBytes, len(data))
		p.dropBytes -= dropped
		data = data[dropped:]
		if p.dropBytes > 0 {
			break
		}
		data, complete = p.step(data)
	}
	p.pending = append(p.pending[:0], data...)
	if len(p.kept)+len(p.pending) > MaxBytes {
		return ErrInvalid
	}
	return nil
}

// Result returns the rewritten request, after all its bytes were added.
func (p *Produce) Result() ([]byte, error) {
	if p.next != requestEnd || len(p.pending) > 0 {
		return nil, ErrInvalid
	}
	return p.kept, nil
}

// step moves the next part of the request to kept. If data does not have all of it, nothing changes.
func (p *Produce) step(data []byte) (rest []byte, complete bool) {
	after := *p
	r := reader{data: data, flexible: p.version >= versionFlexible}
	switch {
	case p.next == requestEnd:
		return data, false
	case p.next == requestStart:
		after.readStart(&r)
	case p.next == topicStart && p.topics == 0:
		r.skipTags()
		after.next = requestEnd
	case p.next == topicStart:
		after.readTopic(&r)
	case p.next == partitionStart && p.partitions == 0:
		r.skipTags()
		after.next = topicStart
	case p.next == partitionStart:
		r.skip(4) // the index
		after.dropBytes = r.length(4)
		after.partitions--
		after.next = partitionEnd
	default:
		r.skipTags()
		after.next = partitionStart
	}
	if r.short {
		return data, false
	}
	*p = after
	if p.next == partitionEnd {
		p.keepPartition(data[:4])
	} else {
		p.kept = append(p.kept, data[:len(data)-len(r.data)]...)
	}
	return r.data, true
}

func (p *Produce) readStart(r *reader) {
	r.skip(2) // the API key
	p.version = r.fixed(2)
	r.skip(4)          // the correlation id
	r.skip(r.fixed(2)) // the client id, which is never compact
	r.flexible = p.version >= versionFlexible
	r.skipTags()
	if p.version >= versionWithTransactions {
		r.skip(r.length(2))
	}
	r.skip(2 + 4) // acks and the timeout
	p.topics = r.length(4)
	p.next = topicStart
}

func (p *Produce) readTopic(r *reader) {
	if p.version >= versionWithTopicIDs {
		r.skip(16)
	} else {
		r.skip(r.length(2))
	}
	p.partitions = r.length(4)
	p.topics--
	p.next = partitionStart
}

func (p *Produce) keepPartition(index []byte) {
	p.kept = append(p.kept, index...)
	if p.version >= versionFlexible {
		p.kept = append(p.kept, byte(len(marker)+1))
	} else {
		p.kept = binary.BigEndian.AppendUint32(p.kept, uint32(len(marker)))
	}
	p.kept = append(p.kept, marker...)
}

// reader finds the ends of fields. It reads null as empty, and leaves validation to the handler.
type reader struct {
	data     []byte
	flexible bool
	short    bool
}

func (r *reader) skip(bytes int) {
	r.short = r.short || bytes > len(r.data)
	r.data = r.data[min(bytes, len(r.data)):]
}

func (r *reader) fixed(bytes int) (value int) {
	field := r.data
	r.skip(bytes)
	if r.short || field[0] >= 0x80 {
		return 0
	}
	for _, b := range field[:bytes] {
		value = value<<8 | int(b)
	}
	return value
}

func (r *reader) uvarint() int {
	value, bytes := binary.Uvarint(r.data[:min(len(r.data), binary.MaxVarintLen32)])
	r.short = r.short || bytes == 0
	r.skip(bytes)
	return int(value)
}

// length reads that of a string, of bytes or of an array, which takes fixedBytes in old versions.
func (r *reader) length(fixedBytes int) int {
	if r.flexible {
		return max(r.uvarint()-1, 0)
	}
	return r.fixed(fixedBytes)
}

func (r *reader) skipTags() {
	if !r.flexible {
		return
	}
	for left := r.uvarint(); left > 0 && !r.short; left-- {
		r.uvarint()
		r.skip(r.uvarint())
	}
}
