package coord_test

import (
	"errors"
	"testing"

	"kaas/coord"
	"kaas/coord/coordtest"
	"kaas/internal/testkit/testutil"
)

// batchWords remembers the batch of each key.
type batchWords struct {
	*words
	batches map[string]uint64
}

func (m *batchWords) Replay(r *coord.Record) error {
	m.batches[string(r.Key)] = r.Batch
	return m.words.Replay(r)
}

func newBatchSteps(t *testing.T, log coord.Log) *coord.Steps[*batchWords] {
	s, err := coord.NewSteps(&batchWords{newWords(), map[string]uint64{}}, log, 0, 0)
	testutil.Must(t, err)
	return s
}

func writeKey(t *testing.T, key string, answers *[]string) func(*batchWords, *coord.Turn) {
	return func(m *batchWords, turn *coord.Turn) { put(t, key, "1", answers)(m.words, turn) }
}

func readKey(key string, answers *[]string) func(*batchWords, *coord.Turn) {
	return func(m *batchWords, turn *coord.Turn) {
		turn.ReplyAfter(m.batches[key], answer("read "+key, answers))
	}
}

func TestReplyAfterWaitsForItsBatchOnly(t *testing.T) {
	t.Parallel()
	log := coordtest.NewLog()
	s := newBatchSteps(t, log)
	var got []string
	log.Hold()
	testutil.Must(t, s.Turn(1, 1, writeKey(t, "a", &got)))
	testutil.Must(t, s.Turn(2, 2, writeKey(t, "b", &got), readKey("b", &got)))
	testutil.Must(t, s.Turn(3, 3, readKey("a", &got), readKey("c", &got)))
	wantAnswers(t, &got, "read c")
	log.CommitSome(1)
	testutil.Must(t, s.Turn(4, 4))
	wantAnswers(t, &got, "a", "read a")
	log.Commit()
	testutil.Must(t, s.Turn(5, 5))
	wantAnswers(t, &got, "b", "read b")
}

func TestReplyAfterConfirmsTheLeaderWhileCommitsStall(t *testing.T) {
	t.Parallel()
	log := &fencedLog{Log: coordtest.NewLog()}
	s := newBatchSteps(t, log)
	var got []string
	testutil.Must(t, s.Turn(1, 1, writeKey(t, "a", &got), readKey("a", &got)))
	wantAnswers(t, &got, "a", "read a") // the turn's commit is the proof

	log.Hold()
	testutil.Must(t, s.Turn(2, 2, writeKey(t, "b", &got), readKey("a", &got)))
	testutil.Must(t, s.Turn(3, 3, readKey("b", &got), readKey("c", &got)))
	wantAnswers(t, &got)
	if s.Parked() != 4 || len(log.asked) != 1 {
		t.Fatalf("%d replies and %d confirmations, want 4 and 1", s.Parked(), len(log.asked))
	}
	log.asked[0](nil)
	testutil.Must(t, s.Turn(4, 4))
	wantAnswers(t, &got, "read a") // the others came after that confirmation began
	log.asked[1](nil)
	testutil.Must(t, s.Turn(5, 5, readKey("b", &got)))
	wantAnswers(t, &got, "read c") // a confirmation commits nothing
	log.Commit()
	testutil.Must(t, s.Turn(6, 6))
	wantAnswers(t, &got, "b", "read b") // a commit that began earlier does not confirm the last read

	log.asked[2](errors.New("sealed"))
	err := s.Turn(7, 7)
	if !errors.Is(err, coord.ErrLogFailed) {
		t.Fatalf("after a failed confirmation: %v", err)
	}
	s.End(err)
	wantAnswers(t, &got, "read b failed")
}

type confirmingLog struct{ *coordtest.Log }

func (confirmingLog) ConfirmLeader(done func(error)) { done(nil) }

func TestReplyAfterDoesNotAllocate(t *testing.T) {
	for _, log := range []coord.Log{coordtest.NewLog(), confirmingLog{coordtest.NewLog()}} {
		s := newBatchSteps(t, log)
		replies := 0
		reply := func(error) { replies++ }
		read := func(_ *batchWords, turn *coord.Turn) { turn.ReplyAfter(0, reply) }
		allocations := testing.AllocsPerRun(100, func() { testutil.Must(t, s.Turn(1, 1, read)) })
		if allocations != 0 || replies != 101 {
			t.Errorf("%T: %v allocations and %d replies, want 0 and 101", log, allocations, replies)
		}
	}
}
