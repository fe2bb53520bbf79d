package share

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// manualTransport hands each attempt to the test.
type manualTransport chan attempt

type attempt struct {
	StateRequest
	done func(State, *kerr.Error)
}

func (m manualTransport) Send(r *StateRequest, done func(State, *kerr.Error)) { m <- attempt{*r, done} }
func (manualTransport) Exists(key Key) bool                                   { return key.Partition == 0 }
func (manualTransport) TellLeader(_ Key, done func())                         { done() }
func (manualTransport) ConfirmLeader(_ Key, _ int32, done func(bool))         { done(false) }

func TestReadWaitsForTheRetriesOfEarlierWrites(t *testing.T) {
	t.Parallel()
	sent := make(manualTransport, 10)
	c := NewClient(sent, time.Hour)
	var ended []Op
	next := func(op Op, othersSent int) attempt {
		t.Helper()
		a := <-sent
		if a.Op != op || len(sent) != othersSent {
			t.Fatalf("got op %d and %d more, want %d and %d", a.Op, len(sent), op, othersSent)
		}
		return a
	}
	written := func(*kerr.Error) { ended = append(ended, OpWrite) }
	c.Write(Key{}, State{}, written)
	c.Write(Key{}, State{}, written)
	c.Read(Key{}, 0, func(State, *kerr.Error) { ended = append(ended, OpRead) })
	c.Write(Key{}, State{}, written)
	first, second := next(OpWrite, 1), next(OpWrite, 0)
	second.done(State{}, nil)
	first.done(State{}, kerr.CoordinatorNotAvailable)
	for _, op := range []Op{OpWrite, OpRead, OpWrite} {
		next(op, 0).done(State{}, nil)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Equal(ended, []Op{OpWrite, OpWrite, OpRead, OpWrite}) || len(c.lanes) != 0 || c.calls != 0 {
		t.Errorf("ended %v, with %d lanes and %d calls left", ended, len(c.lanes), c.calls)
	}
}

func TestLeaderIsToldOfEachPossibleReplacement(t *testing.T) {
	t.Parallel()
	sent := make(manualTransport, 1)
	c := NewClient(sent, 0)
	for _, step := range []struct {
		startOffset int64
		answer      *kerr.Error
		told        bool
	}{{5, nil, true}, {5, kerr.CoordinatorNotAvailable, true}, {5, kerr.FencedStateEpoch, false}, {NoOffset, nil, false}} {
		told, got := false, kerr.UnknownServerError
		c.Watch(func(Key) { told = true })
		c.Initialize(Key{}, 0, step.startOffset, func(err *kerr.Error) { got = err })
		if (<-sent).done(State{}, step.answer); told != step.told || got != step.answer {
			t.Errorf("%+v: told %v, error %v", step, told, got)
		}
	}
}

type silentTransport struct{ Transport }

func (silentTransport) Send(*StateRequest, func(State, *kerr.Error)) {}

func TestSummariesLeaveRoomForWrites(t *testing.T) {
	c, refused := NewClient(silentTransport{}, time.Minute), 0
	for range shareStateCalls {
		c.Summary(Key{}, func(State, *kerr.Error) { refused++ })
	}
	c.Write(Key{}, State{}, func(err *kerr.Error) { t.Errorf("the write has ended with %v", err) })
	if refused != shareStateCalls-shareStateSummaryCalls {
		t.Errorf("%d summaries were refused", refused)
	}
}

func TestFromZeroKeepsExistingState(t *testing.T) {
	var m MemoryStore
	kept, added := Key{Partition: 0}, Key{Partition: 1}
	m.Initialize(kept, 1, 7, func(*kerr.Error) {})
	for key, want := range map[Key]int64{kept: 7, added: 0} {
		m.Initialize(key, 5, FromZero, func(*kerr.Error) {})
		m.Summary(key, func(s State, _ *kerr.Error) {
			if s.StartOffset != want {
				t.Errorf("partition %d starts at %d, want %d", key.Partition, s.StartOffset, want)
			}
		})
	}
}
