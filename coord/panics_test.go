package coord_test

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"kaas/coord"
	"kaas/coord/coordtest"
	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/internal/testkit/testutil"
)

func bug() { panic(contain.Injected("a bug")) }

// answered submits an event that answers through Once, and returns all its answers.
func answered(r *coord.Runtime[*words], key string, run func(*words, *coord.Turn, func(error))) chan error {
	answers := make(chan error, 10)
	done := func(err error) { answers <- err }
	r.Submit(0, coord.Event[*words]{
		Key: key, Refused: done,
		Run: func(m *words, t *coord.Turn) { run(m, t, coord.Once(t, done)) },
	})
	return answers
}

func TestPanicAnswersEverybodyOnceAndReloads(t *testing.T) {
	t.Parallel()
	halfMade := func(t *coord.Turn) {
		writeWord("half", "made")(nil, t)
		bug()
	}
	for name, run := range map[string]func(*words, *coord.Turn, func(error)){
		"request": func(_ *words, t *coord.Turn, _ func(error)) { halfMade(t) },
		"after its reply is parked": func(m *words, t *coord.Turn, done func(error)) {
			writeWord("half", "made")(m, t)
			t.Reply(done)
			bug()
		},
		"after its answer": func(_ *words, t *coord.Turn, done func(error)) {
			done(coord.ErrLogFailed)
			halfMade(t)
		},
		"timer": func(_ *words, t *coord.Turn, _ func(error)) {
			t.Schedule(&coord.Timer{Fire: halfMade}, t.NowMs+5)
		},
		"reply": func(m *words, t *coord.Turn, _ func(error)) {
			writeWord("a", "1")(m, t)
			t.Reply(func(error) { bug() })
			t.Reply(func(error) { bug() })
		},
		"offloaded work":   func(_ *words, t *coord.Turn, _ func(error)) { t.Offload(bug, halfMade) },
		"offloaded result": func(_ *words, t *coord.Turn, _ func(error)) { t.Offload(func() {}, halfMade) },
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRuntime(t)
			r.Load(0, coordtest.NewLog())
			callWhenLoaded(t, r, 0, writeWord("a", "1"))
			waits := func(*words, *coord.Turn, func(error)) {}
			synctest.Wait()
			r.Hold(time.Millisecond) // puts the three into one turn
			all := []chan error{answered(r, "before", waits), answered(r, "bad", run), answered(r, "after", waits)}
			time.Sleep(time.Second)
			for i, answers := range all {
				if n := len(answers); n != 1 || !errors.Is(<-answers, coord.ErrLogFailed) {
					t.Errorf("%s: request %d has %d answers, want one error", name, i, n)
				}
			}
			testutil.Must(t, call(r, 0, func(m *words, _ *coord.Turn) {
				if len(m.values) != 1 || m.values["a"] != "1" {
					t.Errorf("%s: reloaded %v", name, m.values)
				}
			}))
		})
	}
}

func TestRetriesOfAPanicLeaveTheShardToOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRuntime(t)
		r.Load(0, coordtest.NewLog())
		served := 0
		for range 3000 {
			time.Sleep(100 * time.Millisecond)
			<-answered(r, "bad", func(*words, *coord.Turn, func(error)) { bug() })
			if <-answered(r, "good", func(_ *words, _ *coord.Turn, done func(error)) { done(nil) }) == nil {
				served++
			}
		}
		if served < 2700 {
			t.Errorf("%d of 3000 requests were served", served)
		}
	})
}

func TestMessagesBehindAPanicAreNotLost(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRuntime(t)
		r.Hold(time.Second)
		r.Load(0, coordtest.NewLog())
		refused := make(chan error, 1)
		r.Post(0, coord.Event[*words]{Run: func(*words, *coord.Turn) { bug() }, Refused: func(err error) { refused <- err }})
		callWhenLoaded(t, r, 0, writeWord("a", "1"))
		if err := <-refused; !errors.Is(err, contain.ErrPanic) {
			t.Errorf("the message that panicked got %v", err)
		}
	})
}

type poisonedWords struct{ *words }

func (poisonedWords) Replay(*coord.Record) error { panic(contain.Injected("a stored record")) }

func TestPanicInALoadBacksOff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		log := coordtest.NewLog()
		steps, err := coord.NewSteps(newWords(), log, 0, 0)
		testutil.Must(t, err)
		testutil.Must(t, steps.Turn(0, 0, writeWord("a", "1")))
		loads := 0
		r := coord.NewRuntime(coord.Options[poisonedWords]{NewMachine: func(int32) poisonedWords {
			loads++
			return poisonedWords{newWords()}
		}})
		r.Load(0, log)
		time.Sleep(5 * time.Minute)
		r.Unload(0)
		if loads < 10 || loads > 30 {
			t.Errorf("%d loads in five minutes", loads)
		}
	})
}

type panickingLog struct{ *coordtest.Log }

func (panickingLog) Append([]byte) (int64, error) { panic(contain.Injected("an append")) }

func TestPanicInAnAppendStaysFatal(t *testing.T) {
	t.Parallel()
	steps, err := coord.NewSteps(newWords(), panickingLog{coordtest.NewLog()}, 0, 0)
	testutil.Must(t, err)
	defer func() {
		if recover() == nil {
			t.Errorf("the panic was contained: %v", err)
		}
	}()
	err = contain.Coordinator.Run(slog.New(slog.DiscardHandler), func() error { return steps.Turn(0, 0, writeWord("a", "1")) })
}

func TestShardsThatLoadKeepTheirRoom(t *testing.T) {
	t.Parallel()
	ledger := coord.NewLedger(budget.NewShare("groups", 1<<20), slog.New(slog.DiscardHandler), "")
	early, late := ledger.Open(), ledger.Open()
	early.Loaded()
	testutil.Must(t, early.Admit("a", coord.NewKey, 10_000, 0))
	early.Add(10_000, 0)
	if err := early.Admit("b", coord.NewKey, 10_000, 0); !errors.Is(err, coord.ErrLoading) {
		t.Errorf("while another shard loads: %v", err)
	}
	late.Close()
	testutil.Must(t, early.Admit("b", coord.NewKey, 10_000, 0))
}
