package console

import (
	"bytes"
	"errors"
	"fmt"

	"kaas/broker/traffic"
	"kaas/console/records"
	"kaas/internal/limits"
	"kaas/registry/serde"
)

var errMessagesOff = errors.New("message browsing is off; set http.console.messages.enable=true on every broker")

// unset stands for a bound of a span that the partition's leader chooses.
const unset = -1

// span is the part of a partition that is left to read: the offsets from Low to before High. Paging shrinks it
// from one side, so each message is on exactly one page, whatever its timestamp.
type span struct {
	Partition int32
	Low, High int64
	// The leader sets the rest. From is where it began to read. Start and End are the log start offset and the
	// last stable offset.
	From, Start, End int64
	// Held is the number of offsets from End on, which wait for an open transaction.
	Held    int64  `json:",omitempty"`
	Problem string `json:",omitempty"`
	// Undecoded has the records that a search could not decode, and UndecodedWhy the reason of one.
	Undecoded    []recordRun `json:",omitempty"`
	UndecodedWhy string      `json:",omitempty"`
}

// messageQuery asks a broker for the next messages of some partitions that it leads.
type messageQuery struct {
	Spans []span
	// TimeMs chooses the offset of a Low that is unset.
	TimeMs *int64
	// Backward reads from High down.
	Backward bool
	Search   records.Query
	// Raw shows the bytes of decoded fields.
	Raw bool
}

type messagePage struct {
	Messages []message
	Spans    []span
	// Undecided counts the records for which the search has no answer.
	Undecided    int64
	UndecidedWhy string `json:",omitempty"`
	// Short says that the time or the bytes for a page have run out.
	Short bool
	// RegistryProblem says why the schema registry is not available.
	RegistryProblem string `json:",omitempty"`
}

type message struct {
	Partition int32
	// LastOffset is above Offset if the entry has a Problem, and stands for records that cannot be shown.
	Offset, LastOffset, TimestampMs int64
	Key, Value                      excerpt
	Headers                         [][2]excerpt
	MoreHeaders                     int
	Problem                         string
	// Producer is nil for a batch without a producer id, and from an older broker.
	Producer *batchProducer `json:",omitempty"`
	// writers is set by the broker that builds the page.
	writers []traffic.Identity
}

// order is the key by which the messages of partitions are merged.
func (q *messageQuery) order(timestampMs int64) int64 {
	if q.Backward {
		return -timestampMs
	}
	return timestampMs
}

// putBack leaves a message that does not fit this page to the next one.
func (s *span) putBack(m *message, backward bool) {
	if backward {
		s.High = max(s.High, m.LastOffset+1)
	} else {
		s.Low = min(s.Low, m.Offset)
	}
	s.dropUnreadRuns()
}

// excerpt is the beginning of Size bytes. A Size of -1 means null.
type excerpt struct {
	Data []byte
	Size int
	// Decoded names the schema or format of which Data is the JSON. Problem says why it is not decoded.
	Decoded, Problem string `json:",omitempty"`
	// Schema is set if a schema has decoded the bytes.
	Schema *schemaUse `json:",omitempty"`
	// Invalid says why the bytes do not fit the topic's subject, and Unchecked why that is not known.
	Invalid, Unchecked string `json:",omitempty"`
}

func excerptOf(data []byte, maxBytes int) excerpt {
	if data == nil {
		return excerpt{Size: -1}
	}
	return excerpt{Data: bytes.Clone(data[:min(len(data), maxBytes)]), Size: len(data)}
}

func messageOf(r *records.Record, raw bool) message {
	m := message{
		Partition: r.Partition, Offset: r.Offset, LastOffset: r.Offset, TimestampMs: r.TimestampMs, MoreHeaders: max(len(r.Headers)-limits.ConsoleHeaders, 0),
		Key: fieldExcerpt(&r.Key, raw, limits.ConsoleKeyBytes), Value: fieldExcerpt(&r.Value, raw, limits.ConsoleValueBytes),
	}
	m.Key, m.Value = m.Key.withVerdict(&r.Key), m.Value.withVerdict(&r.Value)
	for _, h := range r.Headers[:len(r.Headers)-m.MoreHeaders] {
		m.Headers = append(m.Headers, [2]excerpt{excerptOf(h.Key, limits.ConsoleKeyBytes), excerptOf(h.Value, limits.ConsoleKeyBytes)})
	}
	return m
}

func fieldExcerpt(f *records.Field, raw bool, maxBytes int) excerpt {
	if raw {
		return excerptOf(f.Raw, maxBytes)
	}
	e := excerptOf(f.Text(), maxBytes)
	switch d := f.Decoded; {
	case d != nil && d.SchemaID != 0:
		e.Decoded = fmt.Sprintf("%s, schema %d", d.Format, d.SchemaID)
		e.Schema = &schemaUse{ID: int32(d.SchemaID), GUID: d.GUID}
	case d != nil:
		e.Decoded = d.Format + " format"
	case errors.Is(f.Problem, serde.ErrUnavailable):
		e.Problem = serde.ErrUnavailable.Error() // the cause may name addresses
	case f.Problem != nil:
		e.Problem = fmt.Sprintf("%.*v", consoleNameBytes, f.Problem)
	}
	return e
}

// sizeBytes is about the memory that a message holds.
func (m *message) sizeBytes() int {
	const entryBytes = 256
	size := entryBytes + len(m.Key.Data) + len(m.Value.Data) + len(m.Key.Invalid) + len(m.Value.Invalid)
	for _, h := range m.Headers {
		size += entryBytes + len(h[0].Data) + len(h[1].Data)
	}
	return size
}
