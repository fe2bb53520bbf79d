package journal

// Partition is the part of a journal that belongs to one partition of one topic id.
type Partition struct {
	contents *Contents
	entries  []stored
}

// Of selects the entries of a partition.
func (c *Contents) Of(topic string, partition int32, id [16]byte) Partition {
	p := Partition{contents: c}
	for _, e := range c.entries[key{topic, partition}] {
		if e.topicID.Value() == id {
			p.entries = append(p.entries, e)
		}
	}
	return p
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
	var records []byte
	for _, e := range p.entries {
		if e.EndOffset <= from || e.EndOffset > to {
			continue
		}
		b := make([]byte, e.n)
		if _, err := p.contents.files[e.half].ReadAt(b, e.at); err != nil {
			return nil, err
		}
		records = append(records, b...)
	}
	return records, nil
}
