package coord_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kaas/coord"
	"kaas/coord/coordtest"
	"kaas/internal/testkit/testutil"
)

// frozenLog blocks its appends until thaw is closed. The first ones then get the errors in refusals.
type frozenLog struct {
	*coordtest.Log
	thaw     chan struct{}
	refusals []error
}

func (l *frozenLog) Append(batches []byte) (int64, error) {
	<-l.thaw
	if len(l.refusals) > 0 {
		err := l.refusals[0]
		l.refusals = l.refusals[1:]
		return 0, err
	}
	return l.Log.Append(batches)
}

func (l *frozenLog) ConfirmLeader(done func(error)) { done(nil) }

type frozenShard struct {
	*coord.Runtime[*words]
	log *frozenLog
}

func onFrozenShard(t *testing.T, test func(*testing.T, frozenShard), refusals ...error) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := coord.NewRuntime(coord.Options[*words]{
			NewMachine:   func(int32) *words { return newWords() },
			QueueAppends: true,
		})
		log := &frozenLog{coordtest.NewLog(), make(chan struct{}), refusals}
		r.Load(0, log)
		synctest.Wait()
		test(t, frozenShard{r, log})
		r.Unload(0)
	})
}

// start gives an event a turn of its own, and returns where its reply will be.
func (s frozenShard) start(run func(*words, *coord.Turn)) chan error {
	reply := make(chan error, 1)
	go func() { reply <- call(s.Runtime, 0, run) }()
	time.Sleep(time.Second)
	return reply
}

// heartbeat returns how long the shard took for a reply that depends on no new record.
func (s frozenShard) heartbeat(t *testing.T) time.Duration {
	began, reply := time.Now(), make(chan error, 1)
	done := func(err error) { reply <- err }
	s.Submit(0, coord.Event[*words]{
		Run:     func(_ *words, turn *coord.Turn) { turn.ReplyAfter(0, done) },
		Refused: done,
	})
	testutil.Must(t, <-reply)
	return time.Since(began)
}

func (s frozenShard) stored(t *testing.T) map[string]string {
	machine := newWords()
	_, err := coord.NewSteps(machine, s.log.Log, 0, 0)
	testutil.Must(t, err)
	return machine.values
}

func TestBlockedAppendHoldsNoHeartbeat(t *testing.T) {
	onFrozenShard(t, func(t *testing.T, s frozenShard) {
		s.log.Hold()
		first, second := s.start(writeWord("a", "1")), s.start(writeWord("a", "2"))
		read := s.start(func(*words, *coord.Turn) {})
		if took := s.heartbeat(t); took > 0 {
			t.Errorf("a heartbeat took %v", took)
		}
		close(s.log.thaw)
		time.Sleep(time.Second)
		if len(first)+len(second)+len(read) > 0 {
			t.Error("a reply has left before the commit")
		}
		s.log.Commit()
		testutil.Must(t, errors.Join(<-first, <-second, <-read))
		if got := s.stored(t)["a"]; got != "2" {
			t.Errorf("the log ends with %q", got)
		}
	}, coord.ErrStalled, coord.ErrStalled)
}

func TestNothingIsAppendedAfterAFailedAppend(t *testing.T) {
	onFrozenShard(t, func(t *testing.T, s frozenShard) {
		replies := []chan error{
			s.start(writeWord("a", "1")), s.start(writeWord("b", "2")), s.start(func(*words, *coord.Turn) {}),
		}
		close(s.log.thaw)
		for i, reply := range replies {
			if err := <-reply; !errors.Is(err, coord.ErrLogFailed) {
				t.Errorf("reply %d: %v", i, err)
			}
		}
		callWhenLoaded(t, s.Runtime, 0, writeWord("c", "3"))
		if got := s.stored(t); len(got) != 1 || got["c"] != "3" {
			t.Errorf("the log has %v", got)
		}
	}, errors.New("no space"))
}

func TestProducerIsCheckedAfterTheQueuedBatches(t *testing.T) {
	onFrozenShard(t, func(t *testing.T, s frozenShard) {
		marker := func(epoch int16, want error, within time.Duration) chan error {
			return s.start(func(_ *words, turn *coord.Turn) {
				began := time.Now()
				err := turn.EmitMarker(5, epoch, 0, true, false)
				fenced := errors.Is(err, coord.ErrProducerFenced)
				if !errors.Is(err, want) || fenced != (want == coord.ErrProducerFenced) || time.Since(began) > within {
					t.Errorf("epoch %d: %v after %v, want %v", epoch, err, time.Since(began), want)
				}
			})
		}
		marker(7, nil, 0)
		marker(6, coord.ErrStalled, 900*time.Millisecond)
		last := marker(8, coord.ErrStalled, 0)
		close(s.log.thaw)
		testutil.Must(t, <-last)
		synctest.Wait() // for the check that was given up, which the queue runs after that append
		testutil.Must(t, <-marker(6, coord.ErrProducerFenced, 0))
	})
}

func TestQueueIsBounded(t *testing.T) {
	onFrozenShard(t, func(t *testing.T, s frozenShard) {
		var taken atomic.Int32
		offer := func(refusable bool) (last chan error) {
			for range 50 {
				last = s.start(func(m *words, turn *coord.Turn) {
					if !refusable || !turn.Stalled() {
						taken.Add(1)
						writeWord("a", strings.Repeat("v", 100_000))(m, turn)
					}
				})
			}
			return last
		}
		offer(true)
		if took := s.heartbeat(t); taken.Load() != 3 || took > 0 {
			t.Errorf("%d commits were taken, and a heartbeat took %v", taken.Load(), took)
		}
		last := offer(false)
		if taken.Load() > 25 {
			t.Errorf("%d records of 100 KB wait", taken.Load())
		}
		close(s.log.thaw)
		testutil.Must(t, <-last)
		taken.Store(0)
		testutil.Must(t, <-offer(true))
		if taken.Load() != 50 {
			t.Errorf("only %d commits were taken after the thaw", taken.Load())
		}
	})
}

func TestUnloadWaitsForABlockedAppend(t *testing.T) {
	onFrozenShard(t, func(t *testing.T, s frozenShard) {
		reply, began := s.start(writeWord("a", "1")), time.Now()
		time.AfterFunc(time.Minute, func() { close(s.log.thaw) })
		s.Unload(0)
		if err := <-reply; !errors.Is(err, coord.ErrNotCoordinator) || time.Since(began) != time.Minute {
			t.Errorf("unloaded after %v, with the reply %v", time.Since(began), err)
		}
		if got := s.stored(t); len(got) > 0 {
			t.Errorf("a stopped shard has repeated its append: %v", got)
		}
	}, coord.ErrStalled)
}
