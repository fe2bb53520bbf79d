package partition

import (
	"errors"
	"fmt"
	"sort"

	"kaas/logstore/index"
	"kaas/logstore/segment"
)

// errSliceRemoved says that retention or compaction has removed the segment of a slice, and perhaps
// the markers of its transactions.
var errSliceRemoved = fmt.Errorf("%w: the segment was removed during the read; read again", ErrStorage)

// ReadWithAborted is Read with ReadCommitted, whatever the request says. It appends the aborted
// transactions that overlap the slice to into.
func (r Reader) ReadWithAborted(q ReadRequest,
	into []index.AbortedTxn) (segment.Slice, []index.AbortedTxn, error) {
	q.Isolation = ReadCommitted
	for {
		s, err := r.Read(q)
		if err != nil || s.Len == 0 {
			return s, into, err
		}
		from := q.Offset
		if from < r.log.LogStartOffset() { // it may lie in a gap
			from = r.log.Gaps().Past(from)
		}
		into, err = r.Aborted(&s, from, s.VisibleEnd, into)
		if err == nil {
			return s, into, nil
		}
		s.Release()
		if !errors.Is(err, errSliceRemoved) {
			return segment.Slice{}, into, err
		}
	}
}

// Aborted appends the aborted transactions that overlap the offsets [from, to) to into. With a
// slice, it returns those that overlap the slice from that offset on, also if the slice extends past
// to. After an error it is unknown which records a reader may not see, so it must get none.
func (r Reader) Aborted(s *segment.Slice, from, to int64,
	into []index.AbortedTxn) ([]index.AbortedTxn, error) {
	l := r.log
	before := len(into)
	for {
		list := l.Segments()
		if len(list.All) == 0 {
			return into, l.Wrap(ErrClosed)
		}
		if s != nil {
			if s.RemovedFrom(list) {
				return into, l.Wrap(errSliceRemoved)
			}
			to = max(to, s.VisibleEnd)
		}
		found, complete, err := r.abortedIn(list, s, from, to, into)
		if err != nil && list == l.Segments() {
			return into[:before], l.Wrap(StorageError(err))
		}
		if s != nil && s.Remote() && from < l.LogStartOffset() { // retention may have taken the markers
			return into[:before], l.Wrap(errSliceRemoved)
		}
		if complete && err == nil {
			return found, nil
		}
		into = found[:before] // a segment has left the log meanwhile
	}
}

func (r Reader) abortedIn(list *segment.List, s *segment.Slice, from, to int64,
	into []index.AbortedTxn) (found []index.AbortedTxn, complete bool, err error) {
	if remote, localStart := r.log.Remote(), list.All[0].BaseOffset; remote != nil && from < localStart {
		if err := remote.Lost(); err != nil {
			return into, false, err
		}
		if s != nil {
			to, s = min(to, s.UpperOffset()), nil
		}
		into, complete = appendOverlapping(into, abortedFrom(remote.AbortedBefore(localStart), from), to)
		if complete {
			return into, true, nil
		}
	}
	for i := max(list.Find(from), 0); i < len(list.All); i++ {
		g := list.All[i]
		if g.Txns.KnownEmpty() {
			continue
		}
		if !g.Acquire() {
			return into, false, nil
		}
		aborted, err := g.Txns.Entries()
		g.Release()
		if err != nil {
			return into, false, err
		}
		aborted = abortedFrom(aborted, from)
		if s != nil && len(aborted) > 0 {
			to, s = min(to, s.UpperOffset()), nil
		}
		into, complete = appendOverlapping(into, aborted, to)
		if complete {
			break
		}
	}
	return into, true, nil
}

// abortedFrom returns the transactions that end at or after from. They are sorted by their ends.
func abortedFrom(aborted []index.AbortedTxn, from int64) []index.AbortedTxn {
	return aborted[sort.Search(len(aborted), func(i int) bool { return aborted[i].LastOffset >= from }):]
}

// appendOverlapping appends the transactions that begin before to. complete says that no later
// one does.
func appendOverlapping(into, aborted []index.AbortedTxn,
	to int64) (found []index.AbortedTxn, complete bool) {
	for _, a := range aborted {
		if a.FirstOffset < to {
			into = append(into, a)
		}
		if a.LastStableOffset >= to {
			return into, true // a later one began at or after this stable offset
		}
	}
	return into, false
}
