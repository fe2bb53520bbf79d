package share

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// The rules in this file are shared by Machine and MemoryStore. A nil *State is not initialized.

// initial is the state that Initialize stores in place of s. It is nil if nothing changes.
func (s *State) initial(stateEpoch int32, startOffset, nowMs int64) (*State, *kerr.Error) {
	keeps := keepsState(startOffset)
	if startOffset == FromZero {
		startOffset = 0
	}
	next := &State{StateEpoch: stateEpoch, CreatedMs: nowMs, StartOffset: startOffset}
	if startOffset == NoOffset {
		next.CompleteCount = -1
	}
	switch {
	case stateEpoch < 0 || startOffset < NoOffset:
		return nil, kerr.InvalidRequest
	case s == nil:
		return next, nil
	case keeps && stateEpoch >= s.StateEpoch:
		return nil, nil
	case keeps: // the state is older than its group, which must be able to alter it
		*next = s.clone()
		next.StateEpoch = stateEpoch
		return next, nil
	case stateEpoch < s.StateEpoch:
		return nil, kerr.FencedStateEpoch
	}
	next.LeaderEpoch, next.CreatedMs = s.LeaderEpoch, max(nowMs, s.CreatedMs+1)
	return next, nil
}

func (s *State) checkRead(leaderEpoch int32) *kerr.Error {
	switch {
	case s == nil || leaderEpoch < 0:
		return kerr.InvalidRequest
	case leaderEpoch < s.LeaderEpoch:
		return kerr.FencedLeaderEpoch
	}
	return nil
}

func (s *State) checkWrite(change *State) *kerr.Error {
	if err := s.checkRead(change.LeaderEpoch); err != nil {
		return err
	}
	if change.StateEpoch < s.StateEpoch || change.CreatedMs != 0 && change.CreatedMs != s.CreatedMs {
		return kerr.FencedStateEpoch
	}
	if slices.ContainsFunc(change.Batches, StateBatch.invalid) {
		return kerr.InvalidRequest
	}
	return nil
}

func (b StateBatch) invalid() bool {
	return b.First < 0 || b.Last < b.First || b.Last == math.MaxInt64 || b.State < Available || b.State > Archived || b.DeliveryCount < 0
}

// apply merges a change into s. The result does not depend on the order of the changes, or on repeats.
func (s *State) apply(change *State) {
	s.LeaderEpoch = max(s.LeaderEpoch, change.LeaderEpoch)
	if change.StartOffset > s.StartOffset {
		s.StartOffset, s.CompleteCount = change.StartOffset, change.CompleteCount
	} else if change.StartOffset == s.StartOffset {
		s.CompleteCount = max(s.CompleteCount, change.CompleteCount)
	}
	s.Batches = slices.Delete(s.Batches, 0, firstReaching(s.Batches, s.StartOffset))
	if len(s.Batches) > 0 {
		s.Batches[0].First = max(s.Batches[0].First, s.StartOffset)
	}
	for _, b := range change.Batches {
		if b.First = max(b.First, s.StartOffset); b.First <= b.Last {
			s.Batches = merge(s.Batches, b)
		}
	}
}

// firstReaching is the index of the first batch that ends at offset or later.
func firstReaching(batches []StateBatch, offset int64) int {
	i, _ := slices.BinarySearchFunc(batches, offset, func(b StateBatch, offset int64) int {
		if b.Last < offset {
			return -1
		}
		return 1
	})
	return i
}

// merge lays b over the sorted batches, in place. It rewrites only those that b overlaps or touches.
func merge(batches []StateBatch, b StateBatch) []StateBatch {
	var room [8]StateBatch
	out := room[:0]
	from := firstReaching(batches, b.First-1)
	to, next := from, b.First // next is the first offset of b that is not in out
	for ; to < len(batches) && batches[to].First <= b.Last+1; to++ {
		old := batches[to]
		if old.DeliveryCount > b.DeliveryCount || old.DeliveryCount == b.DeliveryCount && old.State >= b.State {
			out = appendRange(out, b, next, old.First-1)
			out = appendRange(out, old, old.First, old.Last)
		} else {
			out = appendRange(out, old, old.First, b.First-1)
			out = appendRange(out, b, next, min(old.Last, b.Last))
			out = appendRange(out, old, b.Last+1, old.Last)
		}
		next = old.Last + 1
	}
	return slices.Replace(batches, from, to, appendRange(out, b, next, b.Last)...)
}

// appendRange adds the offsets from first to last, if there are any, in the state of b.
func appendRange(out []StateBatch, b StateBatch, first, last int64) []StateBatch {
	if first > last {
		return out
	}
	b.First, b.Last = first, last
	return appendJoined(out, 0, b)
}

func (s *State) clone() State {
	c := *s
	c.Batches = append([]StateBatch(nil), s.Batches...)
	return c
}

// FirstUnfinished is StartOffset, or the offset after the finished records that follow it directly. A write
// has the start offset from before its own acknowledgements, so that is the usual case.
func (s *State) FirstUnfinished() int64 {
	next := s.StartOffset
	for _, b := range s.Batches {
		if b.First != next || b.State != Acknowledged && b.State != Archived {
			break
		}
		next = b.Last + 1
	}
	return next
}

// progress is the answer of Store.Summary.
func (s *State) progress() State {
	p := s.summary()
	if s != nil && s.FirstUnfinished() > s.StartOffset {
		p.Batches = []StateBatch{{First: s.StartOffset, Last: s.FirstUnfinished() - 1, State: Acknowledged}}
	}
	return p
}

func (s *State) summary() State {
	if s == nil {
		return State{StartOffset: NoOffset, CompleteCount: -1}
	}
	c := *s
	c.Batches = nil
	return c
}
