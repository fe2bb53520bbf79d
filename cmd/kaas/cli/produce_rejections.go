package cli

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// With INVALID_RECORD, the broker says which record of the batch is bad, and why. franz-go passes on
// only the code. Sending the batch again to get the rest could write it twice, so the producer's
// connections read along with franz-go.

// tappedResponseBytes is the largest response that is read along. It fits a message for each of
// tens of thousands of records.
const tappedResponseBytes = 16 << 20

// rejection is the first one of a batch with INVALID_RECORD.
type rejection struct {
	mu sync.Mutex
	// +checklocks:mu
	message string
	// +checklocks:mu
	partition int32
	// before is the number of records that fail before the bad one.
	// +checklocks:mu
	before int32
	// line is that of the bad record, or 0 if it is not known.
	// +checklocks:mu
	line int
}

// tap returns an option with which a client's connections report to r.
func (r *rejection) tap(client *kgo.Client) kgo.Opt {
	dial := client.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	return kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &tappedConn{Conn: conn, rejection: r}, nil
	})
}

func (r *rejection) note(p *kmsg.ProduceResponseTopicPartition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.message != "" {
		return
	}
	message := p.ErrorMessage
	r.partition, r.before = p.Partition, -1
	if len(p.ErrorRecords) > 0 {
		message, r.before = cmp.Or(p.ErrorRecords[0].ErrorMessage, message), p.ErrorRecords[0].RelativeOffset
	}
	if message != nil {
		r.message = *message
	}
}

// countFailure takes the failed records in their order, which begins with those of the bad batch.
func (r *rejection) countFailure(partition int32, line int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.message == "" || partition != r.partition || r.before < 0 {
		return
	}
	if r.before == 0 {
		r.line = line
	}
	r.before--
}

// explain replaces the bare INVALID_RECORD.
func (r *rejection) explain(topic string, err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.message == "" || !errors.Is(err, kerr.InvalidRecord):
		return err
	case r.line == 0:
		return failure("topic", topic, err, r.message)
	}
	return failure("line", fmt.Sprintf("%d to topic %s", r.line, topic), err, r.message)
}

// tappedConn relies on franz-go to write each request at once, and to keep a connection for Produce
// alone after its handshake. Otherwise it only misses the message.
type tappedConn struct {
	net.Conn
	rejection *rejection
	// version is that of the Produce requests, or 0 before the first.
	version atomic.Int32
	// unread has the beginning of a response. It and lost belong to the goroutine that reads.
	unread []byte
	lost   bool
}

func (c *tappedConn) Write(request []byte) (int, error) {
	const keyAt, versionAt, headBytes = 4, 6, 8
	if len(request) >= headBytes && kmsg.Key(binary.BigEndian.Uint16(request[keyAt:])) == kmsg.Produce {
		c.version.Store(int32(binary.BigEndian.Uint16(request[versionAt:])))
	}
	return c.Conn.Write(request)
}

func (c *tappedConn) Read(into []byte) (int, error) {
	n, err := c.Conn.Read(into)
	if version := c.version.Load(); version != 0 && !c.lost {
		c.unread = append(c.unread, into[:n]...)
		c.readResponses(int16(version))
	}
	return n, err
}

func (c *tappedConn) readResponses(version int16) {
	const lengthBytes = 4
	rest := c.unread
	for len(rest) >= lengthBytes {
		size := binary.BigEndian.Uint32(rest)
		if size > tappedResponseBytes {
			c.unread, c.lost = nil, true
			return
		}
		end := lengthBytes + int(size)
		if len(rest) < end {
			break
		}
		c.readResponse(version, rest[lengthBytes:end])
		rest = rest[end:]
	}
	if len(rest) < len(c.unread) {
		c.unread = append(c.unread[:0], rest...)
	}
}

func (c *tappedConn) readResponse(version int16, frame []byte) {
	response := kmsg.ProduceResponse{Version: version}
	headerBytes := 4
	if response.IsFlexible() {
		headerBytes++ // the header has no tagged fields
	}
	// What does not parse is the response to a renewed login, or franz-go reports it.
	if len(frame) < headerBytes || response.ReadFrom(frame[headerBytes:]) != nil {
		return
	}
	for _, topic := range response.Topics {
		for i := range topic.Partitions {
			if p := &topic.Partitions[i]; p.ErrorCode == kerr.InvalidRecord.Code {
				c.rejection.note(p)
			}
		}
	}
}
