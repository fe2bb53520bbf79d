package logstore

import (
	"errors"
	"fmt"
	"slices"
	"sort"

	"kaas/logstore/layout"
	"kaas/logstore/segment"
)

// writeMissingAborted writes what a recovery on a full disk could not, and syncs it.
//
// +checklocks:p.writeOutMu
func (p *Partition) writeMissingAborted() error {
	for _, g := range p.segments.Load().All {
		p.mu.Lock()
		if p.failure.Load() != nil || g.TxnMissing == 0 {
			p.mu.Unlock()
			continue
		}
		missing := g.TxnMissing
		all, err := g.AbortedTxns()
		if err == nil {
			err = g.WriteAborted(all, missing)
		}
		p.mu.Unlock()
		if err == nil {
			err = g.SyncTxnFile()
		}
		if err == nil {
			err = p.store.fs.SyncDir(p.path())
		}
		if err != nil {
			p.mu.Lock()
			g.TxnMissing += missing // the ones that were appended meanwhile stand behind them
			p.mu.Unlock()
			return fmt.Errorf("%s: %w", g.Path(layout.TxnIndexSuffix), err)
		}
	}
	p.mu.Lock()
	p.txnMissing = slices.ContainsFunc(p.segments.Load().All, func(g *segment.Segment) bool { return g.TxnMissing > 0 })
	p.mu.Unlock()
	return nil
}

// AbortedTransactions appends the aborted transactions that overlap [from, to) to into. On an error it is not known which
// records a reader may not see, so it must get none.
func (p *Partition) AbortedTransactions(from, to int64, into []AbortedTxn) ([]AbortedTxn, error) {
	return p.AbortedWithin(nil, from, to, into)
}

// errSliceRemoved reports that retention or compaction removed the segment of a slice, and perhaps the markers of its transactions.
var errSliceRemoved = fmt.Errorf("%w: the segment was removed during the read; read again", ErrStorage)

// ReadWithAborted is Read, or ReadNoWait, for a read_committed consumer. It appends the aborted transactions that overlap the slice to into.
func (p *Partition) ReadWithAborted(offset int64, maxBytes int, minOneBatch, noWait bool, into []AbortedTxn) (Slice, []AbortedTxn, error) {
	for {
		s, err := p.read(offset, maxBytes, minOneBatch, ReadCommitted, noWait)
		if err != nil || s.Len == 0 {
			return s, into, err
		}
		if into, err = p.AbortedWithin(&s, offset, s.VisibleEnd, into); err == nil {
			return s, into, nil
		}
		if s.Release(); !errors.Is(err, errSliceRemoved) {
			return Slice{}, into, err
		}
	}
}

// AbortedWithin is AbortedTransactions for who reads s from the offset from on: without those that begin behind s, which may be very many where
// the reader is far behind. All of s is covered, also if it extends past to: the last stable offset may have moved since the caller loaded it.
func (p *Partition) AbortedWithin(s *Slice, from, to int64, into []AbortedTxn) ([]AbortedTxn, error) {
	before := len(into)
	for {
		list := p.segments.Load()
		if len(list.All) == 0 {
			return into, p.wrap(ErrClosed)
		}
		if s != nil {
			if s.RemovedFrom(list) {
				return into, p.wrap(errSliceRemoved)
			}
			to = max(to, s.VisibleEnd)
		}
		found, complete, err := p.abortedIn(list, s, from, to, into)
		if err != nil && list == p.segments.Load() {
			return into[:before], p.wrap(fmt.Errorf("%w: %w", ErrStorage, err))
		}
		if s != nil && s.Remote() && from < p.logStart.Load() { // retention may have taken the markers
			return into[:before], p.wrap(errSliceRemoved)
		}
		if complete && err == nil {
			return found, nil
		}
		into = found[:before] // a segment was deleted or compacted away meanwhile: look at what is there now
	}
}

func (p *Partition) abortedIn(list *segment.List, s *Slice, from, to int64, into []AbortedTxn) (found []AbortedTxn, complete bool, err error) {
	if localStart := list.All[0].BaseOffset; from < localStart {
		if r := p.remote.List(); r.Lost() != nil {
			return into, false, r.Lost()
		} else if r != nil {
			if s != nil {
				to, s = min(to, s.UpperOffset()), nil
			}
			if into, complete = appendOverlapping(into, abortedFrom(r.AbortedBefore(localStart), from), to); complete {
				return into, true, nil
			}
		}
	}
	for i := max(list.Find(from), 0); i < len(list.All); i++ {
		g := list.All[i]
		if g.NoneAborted() {
			continue
		}
		if !g.Acquire() {
			return into, false, nil
		}
		aborted, err := g.AbortedTxns()
		g.Release()
		if err != nil {
			return into, false, err
		}
		if aborted = abortedFrom(aborted, from); s != nil && len(aborted) > 0 {
			to, s = min(to, s.UpperOffset()), nil
		}
		if into, complete = appendOverlapping(into, aborted, to); complete {
			break
		}
	}
	return into, true, nil
}

// abortedFrom returns the transactions that end at or after from. They stand in the order of their last offsets.
func abortedFrom(aborted []AbortedTxn, from int64) []AbortedTxn {
	return aborted[sort.Search(len(aborted), func(i int) bool { return aborted[i].LastOffset >= from }):]
}

// appendOverlapping appends the transactions that begin before to. complete says that no later one does.
func appendOverlapping(into, aborted []AbortedTxn, to int64) (found []AbortedTxn, complete bool) {
	for _, a := range aborted {
		if a.FirstOffset < to {
			into = append(into, a)
		}
		if a.LastStableOffset >= to {
			return into, true // what comes later began at or after this stable offset
		}
	}
	return into, false
}
