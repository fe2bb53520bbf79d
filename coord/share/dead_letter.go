package share

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"kaas/codec/batch"
)

// This file builds the records of a share group's dead-letter topic (KIP-1191), and has the rules
// on which topics may get them.

// deadLetterBatchBytes bounds a batch of dead letters. One record may be larger.
const deadLetterBatchBytes = 1 << 20

// DeadLetterTarget is what the broker knows about the topic that a group names.
type DeadLetterTarget struct {
	Name string
	// Enabled is the topic's errors.deadletterqueue.group.enable.
	Exists, Enabled bool
	// Prefix and AutoCreate are the broker's settings.
	Prefix     string
	AutoCreate bool
}

// Check says why the topic must not get dead letters. The broker writes them without an ACL check, so the
// topic has to agree.
func (t DeadLetterTarget) Check() error {
	switch {
	case strings.HasPrefix(t.Name, "__"):
		return fmt.Errorf("the dead-letter topic %q begins with __; choose another errors.deadletterqueue.topic.name", t.Name)
	case !strings.HasPrefix(t.Name, t.Prefix):
		return fmt.Errorf("the dead-letter topic %q does not begin with %q, the broker's errors.deadletterqueue.topic.name.prefix", t.Name, t.Prefix)
	case t.Exists && !t.Enabled:
		return fmt.Errorf("the topic %q takes no dead letters; set errors.deadletterqueue.group.enable=true on it", t.Name)
	case !t.Exists && !t.AutoCreate:
		return fmt.Errorf("the dead-letter topic %q does not exist; create it with errors.deadletterqueue.group.enable=true", t.Name)
	}
	return nil
}

// DeadLetterTopicConfig is the configuration of a dead-letter topic that the broker creates.
func DeadLetterTopicConfig() map[string]string {
	return map[string]string{"errors.deadletterqueue.group.enable": "true", "message.timestamp.type": "CreateTime"}
}

// DeadLetterSource is the share partition that dead letters come from.
type DeadLetterSource struct {
	Group, Topic string
	Partition    int32
	// Read returns whole batches from the one that has offset, or nothing. If it is nil, no keys and values are copied.
	Read func(offset int64) []byte
}

// DeadLetterBatch is a record batch for the dead-letter topic.
type DeadLetterBatch struct {
	Bytes []byte
	// Letters are those in the batch, and Rest those that did not fit.
	Letters, Rest []DeadLetter
	// Uncopied counts the records whose key and value were wanted, but are deleted.
	Uncopied int
}

// Encode makes a batch with one record for each offset, in ascending order, and at least one. maxBytes is
// the topic's max.message.bytes. It takes over letters. It fails if the first record is too large.
func (s *DeadLetterSource) Encode(letters []DeadLetter, maxBytes int, nowMs int64) (DeadLetterBatch, error) {
	slices.SortFunc(letters, func(a, b DeadLetter) int { return cmp.Compare(a.First, b.First) })
	originals := cursor{read: s.Read}
	defer originals.close()
	var builder batch.Builder
	out := DeadLetterBatch{Rest: letters}
	for len(out.Rest) > 0 {
		letter := out.Rest[0]
		letter.Last = letter.First
		headers := s.headers(letter)
		size := recordBytes(headers)
		original := originals.at(letter.First)
		if original != nil {
			size += len(original.Key) + len(original.Value)
		}
		if builder.Count() > 0 && builder.SizeBytes()+size > min(maxBytes, deadLetterBatchBytes) {
			break
		}
		if batch.HeaderBytes+size > maxBytes {
			return DeadLetterBatch{}, fmt.Errorf("the dead letter of offset %d needs %d bytes, and its topic takes %d; "+
				"raise that topic's max.message.bytes, or turn off errors.deadletterqueue.copy.record.enable",
				letter.First, batch.HeaderBytes+size, maxBytes)
		}
		if original != nil {
			builder.Append(nowMs, original.Key, original.Value, headers...)
		} else if builder.Append(nowMs, nil, nil, headers...); s.Read != nil {
			out.Uncopied++
		}
		if n := len(out.Letters) - 1; n >= 0 && out.Letters[n].Last+1 == letter.First &&
			out.Letters[n].DeliveryCount == letter.DeliveryCount && out.Letters[n].Rejected == letter.Rejected {
			out.Letters[n].Last++
		} else {
			out.Letters = append(out.Letters, letter)
		}
		if out.Rest[0].First++; out.Rest[0].First > out.Rest[0].Last {
			out.Rest = out.Rest[1:]
		}
	}
	var err error
	out.Bytes, err = builder.Build(nil)
	return out, err
}

// headers have Kafka's names and values, which consumers of the topic rely on.
func (s *DeadLetterSource) headers(letter DeadLetter) []batch.Header {
	reason := "Offset delivery count exceeded the threshold."
	if letter.Rejected {
		reason = "Offset rejected by client."
	}
	return []batch.Header{
		{Key: []byte("__dlq.errors.topic"), Value: []byte(s.Topic)},
		{Key: []byte("__dlq.errors.partition"), Value: strconv.AppendInt(nil, int64(s.Partition), 10)},
		{Key: []byte("__dlq.errors.offset"), Value: strconv.AppendInt(nil, letter.First, 10)},
		{Key: []byte("__dlq.errors.group"), Value: []byte(s.Group)},
		{Key: []byte("__dlq.errors.delivery.count"), Value: strconv.AppendInt(nil, int64(letter.DeliveryCount), 10)},
		{Key: []byte("__dlq.errors.message"), Value: []byte(reason)},
	}
}

// recordBytes bounds the size of a record without its key and value.
func recordBytes(headers []batch.Header) int {
	size := 24 // attributes, and the varints for length, timestamp, offset, key, value and headers
	for _, h := range headers {
		size += 4 + len(h.Key) + len(h.Value)
	}
	return size
}

// cursor finds records at ascending offsets, and decodes each batch once.
type cursor struct {
	read    func(offset int64) []byte
	batches []byte          // read, and not opened yet
	records *batch.Iterator // of the batch that ends at last
	last    int64
	record  *batch.Record
}

// at returns nil if there is no readable record at offset. The record is valid until the next call.
func (c *cursor) at(offset int64) *batch.Record {
	if c.read == nil {
		return nil
	}
	if c.records == nil || offset > c.last {
		if c.close(); !c.open(offset) {
			if c.batches = c.read(offset); !c.open(offset) {
				return nil
			}
		}
	}
	for c.record == nil || c.record.Offset < offset {
		if !c.records.Next() {
			c.record = nil
			return nil
		}
		c.record = c.records.Record()
	}
	if c.record.Offset != offset {
		return nil
	}
	return c.record
}

func (c *cursor) open(offset int64) bool {
	for len(c.batches) > 0 {
		view, rest, err := batch.Next(c.batches)
		if err != nil {
			return false
		}
		if c.batches = rest; view.LastOffset() >= offset {
			if view.IsControl() {
				return false
			}
			c.records, c.last = view.Stream(batch.Bounds{}), view.LastOffset()
			return true
		}
	}
	return false
}

func (c *cursor) close() {
	if c.records != nil {
		c.records.Close()
		c.records, c.record = nil, nil
	}
}
