package coord_test

import (
	"errors"
	"testing"

	"kaas/coord"
	"kaas/coord/coordtest"
	"kaas/internal/testkit/testutil"
)

// fencedLog keeps the confirmations that were asked for.
type fencedLog struct {
	*coordtest.Log
	asked []func(error)
}

func (l *fencedLog) LeaderCheck() coord.LeaderCheck {
	return func(done func(error)) { l.asked = append(l.asked, done) }
}

func TestReadsWaitUntilTheLeaderIsConfirmed(t *testing.T) {
	t.Parallel()
	log := &fencedLog{Log: coordtest.NewLog()}
	s, err := coord.NewSteps(newWords(), log, 0, 0)
	testutil.Must(t, err)
	var answers []string
	read := func(m *words, turn *coord.Turn) { turn.Reply(answer("read "+m.values["a"], &answers)) }
	wantAsked := func(n int) {
		t.Helper()
		if len(log.asked) != n {
			t.Fatalf("%d confirmations were asked for, want %d", len(log.asked), n)
		}
	}

	testutil.Must(t, s.Turn(1, 1, read, put(t, "a", "1", &answers), read))
	wantAnswers(t, &answers, "read ", "a", "read 1")
	wantAsked(0) // the turn's commit is the proof

	testutil.Must(t, s.Turn(2, 2, read, read))
	testutil.Must(t, s.Turn(3, 3, read))
	wantAnswers(t, &answers)
	wantAsked(2)
	log.asked[0](nil)
	testutil.Must(t, s.Turn(4, 4))
	wantAnswers(t, &answers, "read 1", "read 1") // the third read came after that confirmation began

	log.Hold()
	testutil.Must(t, s.Turn(5, 5, put(t, "a", "2", &answers)))
	testutil.Must(t, s.Turn(6, 6, read))
	wantAsked(2) // a confirmation must not release the write before it
	log.Commit()
	testutil.Must(t, s.Turn(7, 7))
	wantAnswers(t, &answers, "read 1", "a")

	log.asked[2](errors.New("sealed"))
	if err = s.Turn(8, 8); !errors.Is(err, coord.ErrLogFailed) {
		t.Fatalf("after a failed confirmation: %v", err)
	}
	s.End(err)
	wantAnswers(t, &answers, "read 2 failed")
}
