package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/producer"
	"kaas/logstore/remotelog"
)

// This file decides what kaas-remote means for the local segments.

// remoteAdvice is the remedy for ErrRemoteLost.
const remoteAdvice = "a broker with object.storage.url rebuilds the file from the bucket; otherwise stop all brokers and run kaas doctor --repair --bucket s3://BUCKET/PREFIX (or azblob://CONTAINER/PREFIX)"

// ErrRemoteLost says that the log starts before its first local segment, and that kaas-remote does not tell
// where all records in between are. They are not deleted, and cannot be read until the file is rebuilt.
var ErrRemoteLost = errors.New("the list of remote segments is lost")

// readRemote takes the segments that the file lists out of the plan. Files that are left of them become leftovers.
func (p *Plan) readRemote() {
	if !p.Tiered && p.LogStart < p.LocalStart() {
		// A listing beside a partition's first eviction may lack both the new names and the old ones.
		_, err := p.fs.Stat(p.path(layout.RemoteGuardName))
		p.Tiered = err == nil
	}
	if !p.Tiered {
		return
	}
	s, err := remotelog.ReadSummary(p.fs, p.Dir)
	if err == nil && p.TopicID != [16]byte{} && s.TopicID != p.TopicID {
		err = fmt.Errorf("%s: %w: it belongs to topic id %s", remotelog.Path(p.Dir), checkpoint.ErrDamaged, checkpoint.UUIDString(s.TopicID))
	}
	evicted := 0
	for ; err == nil && evicted < len(p.Segments) && p.Segments[evicted].Base < s.EndOffset; evicted++ {
		err = p.endsBy(p.Segments[evicted], s.EndOffset)
	}
	if p.RemoteErr = err; err != nil {
		return
	}
	p.Remote = s
	p.LogStart, p.Acknowledged = max(p.LogStart, s.LogStart), max(p.Acknowledged, s.EndOffset)
	bases := slices.DeleteFunc(slices.Clone(p.Orphans), func(base int64) bool { return base >= s.EndOffset })
	p.Orphans = p.Orphans[len(bases):]
	for _, g := range p.Segments[:evicted] {
		bases = append(bases, g.Base)
	}
	p.Segments = p.Segments[evicted:]
	for _, base := range bases {
		for _, suffix := range append(slices.Clone(layout.SegmentSuffixes), layout.LengthSuffix) { // the length after the log
			if p.Has(base, suffix) {
				p.Forget(base, suffix)
				p.Leftovers = append(p.Leftovers, layout.SegmentFile(p.Dir, base, suffix))
			}
		}
	}
}

// endsBy returns an error if a local segment has records at or after the end of the remote ones.
func (p *Plan) endsBy(g PlannedSegment, end int64) error {
	if g.Next >= 0 && g.Next <= end {
		return nil
	}
	used, err := p.usedEnd(g)
	if errors.Is(err, fs.ErrNotExist) { // a running broker has just evicted it
		return nil
	}
	if err == nil && used > end {
		err = fmt.Errorf("%s: %w: it ends at offset %d, inside %s", remotelog.Path(p.Dir), checkpoint.ErrDamaged, end, g.File)
	}
	return err
}

// LocalStart is the base offset of the first local segment, or of the one that a start would create.
func (p *Plan) LocalStart() int64 {
	if len(p.Segments) > 0 {
		return p.Segments[0].Base
	}
	if p.RemoteErr != nil { // the bucket may have all of the log
		return max(p.LogStart, p.LinkedBelow, p.EndFloor())
	}
	return max(p.LogStart, p.LinkedBelow, p.Remote.EndOffset)
}

// RemoteLost returns an error with ErrRemoteLost unless the header of kaas-remote accounts for all offsets from
// the log start to the first local segment.
func (p *Plan) RemoteLost() error { return p.remoteLost(p.RemoteErr) }

func (p *Plan) remoteLost(reason error) error {
	first := p.LocalStart()
	if !p.Tiered || p.LogStart >= first || reason == nil && p.Remote.EndOffset == first {
		return nil
	}
	if reason == nil {
		reason = fmt.Errorf("%s ends at offset %d: it is outdated, or the next segment is missing", remotelog.Path(p.Dir), p.Remote.EndOffset)
	}
	// The reason is not wrapped, so that nobody takes it for a directory that has gone.
	return fmt.Errorf("%w for offsets %d to %d: %s", ErrRemoteLost, p.LogStart, first-1, reason.Error())
}

// ReadRemote reads all of kaas-remote, and returns what is at or after the log start. It returns nil if the log
// has no remote segments there. Beside a running broker, the file may be newer than the plan.
func (p *Plan) ReadRemote() (*remotelog.File, error) {
	if err := p.RemoteLost(); err != nil || !p.Tiered || p.LogStart >= p.LocalStart() {
		return nil, err
	}
	f, err := remotelog.Read(p.fs, p.Dir)
	if remotelog.IsLost(err) {
		return nil, p.remoteLost(err)
	} else if err != nil {
		return nil, err
	}
	return f.From(p.LogStart), nil
}

// RemoteState returns what the remote segments leave to the first local one, from the copies in kaas-remote: the
// producer state, or nil, and the leader epochs. Copies that are lost count as empty.
func (p *Plan) RemoteState() (states *producer.States, epochs checkpoint.Epochs, err error) {
	if p.Remote.Segments == 0 {
		return nil, epochs, nil
	}
	f, copies, err := remotelog.ReadAll(p.fs, p.Dir)
	if remotelog.IsLost(err) {
		return nil, epochs, nil
	} else if err != nil {
		return nil, epochs, err
	}
	if len(copies.Epochs) > 0 {
		err = epochs.Decode(copies.Epochs)
		epochs.TruncateEnd(p.LocalStart())
	}
	if err == nil && len(copies.Snapshot) > 0 && f.Summary().EndOffset == p.LocalStart() {
		states, err = producer.Decode(copies.Snapshot)
	}
	if err != nil {
		return nil, epochs, fmt.Errorf("%s: %w", remotelog.Path(p.Dir), err)
	}
	return states, epochs, nil
}
