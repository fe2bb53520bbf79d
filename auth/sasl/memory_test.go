package sasl

import (
	"errors"
	"strings"
	"testing"
	"time"

	"kaas/auth/scram"
	"kaas/internal/budget"
	"kaas/internal/contain"
)

func TestLoginsInProgressAreCounted(t *testing.T) {
	m := allMechanisms(t)
	m.Memory = budget.NewShare("connections", 30<<10)
	longNonce := []byte("n,,n=alice,r=" + strings.Repeat("x", 8000))
	stalled := begin(t, m, scram.Mechanism)
	if _, _, err := stalled.Authenticate(longNonce, epoch); err != nil {
		t.Fatal(err)
	}
	if _, _, err := begin(t, m, scram.Mechanism).Authenticate(longNonce, epoch); !errors.Is(err, ErrBusy) {
		t.Errorf("a long message in a full share: %v", err)
	}
	for mechanism, message := range map[string][]byte{
		MechanismOAuthBearer: bearer("ok.alice"),
		MechanismPlain:       []byte("\x00app\x00secret"),
	} {
		if _, done, err := begin(t, m, mechanism).Authenticate(message, epoch); !done {
			t.Errorf("%s in a full share: %v", mechanism, err)
		}
	}
	stalled.Close()
	if used := m.Memory.UsedBytes(); used != 0 {
		t.Errorf("%d bytes are left", used)
	}
}

// wallClockTokens expire as real tokens do. The token "bug" panics.
type wallClockTokens struct{ namedTokens }

func (wallClockTokens) Validate(token string, now time.Time) (string, time.Time, error) {
	if token == "bug" {
		panic(contain.Injected(token))
	}
	return "alice", time.Unix(now.Unix()+60, 0), nil
}

func TestSessionOfATokenEndsByTheMonotonicClock(t *testing.T) {
	m := allMechanisms(t)
	m.Bearer = NewBearer(wallClockTokens{})
	s := begin(t, m, MechanismOAuthBearer)
	_, _, err := s.Authenticate(bearer("any"), time.Now())
	if err != nil || !strings.Contains(s.expires.String(), " m=") {
		t.Errorf("the session ends at %v: %v", s.expires, err)
	}
}

func TestPanicFailsOneLogin(t *testing.T) {
	m := allMechanisms(t)
	m.Bearer = NewBearer(wallClockTokens{})
	_, done, err := begin(t, m, MechanismOAuthBearer).Authenticate(bearer("bug"), epoch)
	queue := m.Bearer.queue
	if done || !errors.Is(err, contain.ErrPanic) || queue.pending.Load() != 0 || len(queue.running) != 0 {
		t.Errorf("done: %v, pending: %d, running: %d: %v", done, queue.pending.Load(), len(queue.running), err)
	}
}
