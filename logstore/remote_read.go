package logstore

import (
	"kaas/internal/base/remotelog"
	"kaas/internal/storage/tier"
)

func (p *Partition) bucket() tier.Bucket {
	log := remotelog.Log{Topic: p.topic, TopicID: p.topicID, Partition: p.id}
	return tier.Bucket{Reader: p.store.options.Remote, Log: log}
}

// readRemote is read for an offset below localStart. If next is above offset, the read has to be
// repeated there, because no record lies between the two.
func (p *Partition) readRemote(offset, localStart, limit int64, maxBytes int, minOneBatch, noWait bool) (s Slice, next int64, err error) {
	segments, err := p.remote.List().Between(offset, localStart)
	switch {
	case err != nil:
		return s, offset, p.wrap(err)
	case offset < p.logStart.Load(): // retention may have shortened the list since the caller checked
		return s, offset, p.outOfRange(offset)
	case len(segments) == 0:
		return s, localStart, nil
	}
	s, next, err = p.bucket().Read(segments, offset, limit, maxBytes, minOneBatch)
	if err != nil {
		return s, offset, p.wrap(err)
	}
	if s.Len == 0 {
		return s, next, nil
	}
	if next, err = endOfEmptyBatches(&s, noWait); err == nil && (next <= offset || next >= limit) {
		return s, offset, nil
	}
	if s.Release(); err != nil {
		return Slice{}, offset, p.wrap(err)
	}
	return Slice{}, next, nil
}

// remoteLookup begins a lookup by time in [start, limit).
func (p *Partition) remoteLookup(start, limit int64) tier.Lookup {
	return tier.Lookup{
		Bucket: p.bucket(), Start: start, Limit: limit,
		Env: p.store.segments, MaxRecordBytes: p.config.Load().MaxDecompressedBytes,
	}
}
