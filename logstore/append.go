package logstore

import "kaas/internal/storage/locallog"

// Append validates records (one or more whole batches), assigns offsets and writes them. records are borrowed and patched
// in place: base offset, leader epoch and, where it is wrong or under LogAppendTime, the largest timestamp. Clients may append one batch at a time.
//
// On an error nothing has happened: offsets, producer state, indexes and watermarks are as before. After success the
// records are not yet durable: see WhenCommitted.
func (p *Partition) AppendRecords(records []byte, o AppendOptions) (AppendResult, error) {
	a := locallog.Append{
		Records:      records,
		Origin:       locallog.Origin(o.Origin),
		LeaderEpoch:  o.LeaderEpoch,
		Verify:       o.Verify,
		Guard:        o.Guard,
		RaisedEpoch:  o.RaisedEpoch,
		Loop:         o.Loop,
		Pipelined:    o.Pipelined,
		AwaitsCommit: o.AwaitsCommit,
		NoWait:       o.NoWait,
	}
	if err := a.Begin(&p.Log); err != nil {
		return AppendResult{LogAppendTimeMs: -1}, err
	}
	if a.Config.CleanupCompact && o.Origin == OriginClient {
		p.store.counters.KeyCheckBatches.Add(1)
	}
	err := o.Refused
	if err == nil {
		err = p.validate(&a, &o)
	}
	if err != nil && o.Verify && p.Producers().Unverified(records, o.Guard) {
		// As in Kafka, the coordinator hears of the batch, and may add the partition, before it is validated.
		err = ErrUnverified
	}
	if err != nil {
		return AppendResult{LogAppendTimeMs: -1}, p.Wrap(err)
	}
	if a.Info.Decoded {
		p.store.counters.CountCheckBatches.Add(1)
	}
	r, err := a.Run()
	return AppendResult{
		BaseOffset:      r.BaseOffset,
		LastOffset:      r.LastOffset,
		LogAppendTimeMs: r.LogAppendTimeMs,
		LogStartOffset:  r.LogStartOffset,
		Duplicate:       r.Duplicate,
		BeganCommit:     r.BeganCommit,
		OpenCount:       r.OpenCount,
	}, err
}

// TryAppend is Append for requests, of which there may be any number. It returns ErrStalled instead
// of joining many others that are blocked in the log directory. If too many files are open, it first
// closes sealed segments.
func (p *Partition) TryAppend(records []byte, o AppendOptions) (AppendResult, error) {
	if o.NoWait {
		if p.TooManyFiles() {
			return AppendResult{LogAppendTimeMs: -1}, ErrWouldBlock
		}
		return p.AppendRecords(records, o)
	}
	d := p.Dir()
	if err := d.EnterAppend(); err != nil {
		return AppendResult{LogAppendTimeMs: -1}, p.Wrap(err)
	}
	defer d.LeaveAppend()
	if p.TooManyFiles() {
		p.CloseSealed()
	}
	return p.AppendRecords(records, o)
}

// WriteBuffered writes the records that a partition has buffered in memory to its active segment,
// without a sync. It is for readers of the files, and may wait for the volume.
//
// It reports whether the files in logDir then have every record that was committed before the call.
// If not, the directory's commit journal may have more: the volume is full, or the partition is
// offline or not open there.
func (s *Store) WriteBuffered(logDir, topic string, partition int32) bool {
	p := s.Get(topic, partition)
	return p != nil && p.WriteTail() && p.Dir().Path == logDir
}
