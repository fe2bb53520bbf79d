package journal

import "slices"

// Partition is the part of a journal that belongs to one partition of one topic id.
type Partition struct {
	contents *Contents
	entries  []stored
}

// Of selects the entries of a partition.
func (c *Contents) Of(topic string, partition int32, id [16]byte) Partition {
	foreign := func(e stored) bool { return e.topicID.Value() != id }
	return Partition{contents: c, entries: slices.DeleteFunc(c.entriesOf(topic, partition), foreign)}
}

// EndOffset is the offset after the last committed record, or 0.
func (p Partition) EndOffset() (end int64) {
	for _, e := range p.entries {
		end = max(end, e.EndOffset)
	}
	return end
}

// Records returns the batches of the entries that end within the offsets (from, to].
func (p Partition) Records(from, to int64) ([]byte, error) {
	reader := p.contents.newReader()
	defer reader.close()
	var records []byte
	for _, e := range p.entries {
		if e.EndOffset <= from || e.EndOffset > to {
			continue
		}
		b := make([]byte, e.n)
		if err := reader.read(&e, b); err != nil {
			return nil, err
		}
		records = append(records, b...)
	}
	return records, nil
}
