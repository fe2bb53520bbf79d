package coord_test

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kaas/coord"
	"kaas/coord/coordtest"
	"kaas/internal/testkit/testutil"
)

func always(*words, *coord.Turn) bool { return true }

// brief submits a brief event, and returns where its reply will be.
func (s frozenShard) brief(run func(*words, *coord.Turn)) chan error {
	reply := make(chan error, 1)
	s.Submit(0, coord.Event[*words]{
		Brief: always,
		Run: func(w *words, turn *coord.Turn) {
			run(w, turn)
			turn.Reply(func(err error) { reply <- err })
		},
		Refused: func(err error) { reply <- err },
	})
	return reply
}

// borrows reports whether an event that takes time is over when Submit returns.
func (s frozenShard) borrows(brief func(*words, *coord.Turn) bool) bool {
	ran := make(chan struct{}, 1)
	s.Submit(0, coord.Event[*words]{
		Brief: brief,
		Run: func(*words, *coord.Turn) {
			time.Sleep(time.Millisecond)
			ran <- struct{}{}
		},
		Refused: func(error) {},
	})
	borrowed := len(ran) > 0
	time.Sleep(10 * time.Millisecond)
	return borrowed
}

func TestBriefEventBorrowsOnlyAShardWithNothingToDo(t *testing.T) {
	onFrozenShard(t, func(t *testing.T, s frozenShard) {
		if !s.borrows(always) {
			t.Error("a sleeping shard was woken for a brief event")
		}
		if s.borrows(func(*words, *coord.Turn) bool { return false }) {
			t.Error("an event that is not brief ran on the caller's goroutine")
		}
		s.Hold(time.Hour)
		if s.borrows(always) {
			t.Error("a held shard took a turn")
		}
		s.Hold(0)
		time.Sleep(time.Second)
		written := s.brief(writeWord("a", "1"))
		if s.borrows(always) {
			t.Error("a shard was borrowed while its append was blocked")
		}
		close(s.log.thaw)
		testutil.Must(t, <-written)
	})
}

func TestBriefEventIsAnsweredAfterItsCommit(t *testing.T) {
	onFrozenShard(t, func(t *testing.T, s frozenShard) {
		close(s.log.thaw)
		s.log.Hold()
		reply := s.brief(writeWord("a", "1"))
		time.Sleep(3 * time.Second)
		if len(reply) > 0 {
			t.Error("the reply has left before the commit")
		}
		s.log.Commit()
		testutil.Must(t, <-reply)
		if got := s.stored(t)["a"]; got != "1" {
			t.Errorf("the log has %q", got)
		}
	})
}

func TestTimerOfABriefEventFiresInTime(t *testing.T) {
	onFrozenShard(t, func(t *testing.T, s frozenShard) {
		fired := make(chan struct{})
		timer := coord.Timer{Fire: func(*coord.Turn) { close(fired) }}
		began := time.Now()
		s.brief(func(_ *words, turn *coord.Turn) { turn.Schedule(&timer, turn.NowMs+20) })
		<-fired
		if took := time.Since(began); took != 20*time.Millisecond {
			t.Errorf("the timer fired after %v", took)
		}
	})
}

func TestPanicInABriefEventReloadsTheShard(t *testing.T) {
	onFrozenShard(t, func(t *testing.T, s frozenShard) {
		close(s.log.thaw)
		reply := s.brief(func(w *words, turn *coord.Turn) {
			writeWord("lost", "1")(w, turn)
			bug()
		})
		if err := <-reply; !errors.Is(err, coord.ErrLogFailed) {
			t.Errorf("the event got %v", err)
		}
		time.Sleep(time.Minute)
		testutil.Must(t, <-s.brief(writeWord("a", "1")))
		if got := s.stored(t); len(got) != 1 || got["a"] != "1" {
			t.Errorf("the log has %v", got)
		}
	})
}

func TestBriefEventsKeepTheOrderOfEachSubmitter(t *testing.T) {
	onFrozenShard(t, func(t *testing.T, s frozenShard) {
		close(s.log.thaw)
		var submitters sync.WaitGroup
		for range 4 {
			submitters.Go(func() {
				next := 0
				for i := range 2000 {
					s.Submit(0, coord.Event[*words]{
						Brief: func(*words, *coord.Turn) bool { return i%7 != 0 },
						Run: func(w *words, turn *coord.Turn) {
							if next != i {
								t.Errorf("event %d ran in place of %d", i, next)
							}
							next = i + 1
							if i%5 == 0 {
								writeWord("a", "1")(w, turn)
							}
						},
						Refused: func(err error) { t.Error(err) },
					})
					if i%10 == 0 {
						time.Sleep(time.Millisecond) // lets the shard fall asleep
					}
				}
			})
		}
		submitters.Wait()
		synctest.Wait()
	})
}

// confirmedLog is fenced, and always finds that it is still this broker's.
type confirmedLog struct {
	*coordtest.Log
	checks atomic.Int32
}

func (l *confirmedLog) LeaderCheck() coord.LeaderCheck {
	return func(done func(error)) {
		l.checks.Add(1)
		done(nil)
	}
}

func TestBriefEventHasItsLeaderConfirmedAtOnce(t *testing.T) {
	onFrozenShard(t, func(t *testing.T, s frozenShard) {
		log := &confirmedLog{Log: coordtest.NewLog()}
		s.Load(1, log)
		defer s.Unload(1)
		synctest.Wait()
		var answered atomic.Bool
		s.Submit(1, coord.Event[*words]{
			Brief: always,
			Run: func(_ *words, turn *coord.Turn) {
				turn.ReplyAfter(0, func(err error) { answered.Store(err == nil) })
			},
			Refused: func(err error) { t.Error(err) },
		})
		synctest.Wait()
		if !answered.Load() || log.checks.Load() != 1 {
			t.Errorf("answered: %t, after %d checks", answered.Load(), log.checks.Load())
		}
	})
}
