package sasl

import (
	"context"
	"errors"
	"testing"
	"time"

	"kaas/auth/scram"
)

func TestPasswordsWaitInTheirOwnQueue(t *testing.T) {
	derive := func(password string) *scram.Credential {
		credential, err := scram.DeriveSHA256(password, []byte("salt"), scram.MinIterations)
		if err != nil {
			t.Fatal(err)
		}
		return credential
	}
	user := &credentials{sha256: derive("first")}
	p := NewPasswords(user)
	if err := p.Check(t.Context(), "host", "ann", "first", nil); err != nil {
		t.Fatal(err)
	}

	p.turn <- struct{}{} // as during a flood of wrong passwords
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := p.Check(ended, "host", "ann", "first", nil); err != nil {
		t.Errorf("a verified password waits again: %v", err)
	}
	if err := p.Check(ended, "host", "ann", "wrong", nil); !errors.Is(err, ErrBusy) {
		t.Errorf("a password was tried out of turn: %v", err)
	}
	if o := (plainExchange{&Mechanisms{Directory: user}}).step([]byte("\x00ann\x00first")); o.verify(t.Context(), time.Now()).user != "ann" {
		t.Error("a listener's login failed")
	}
	<-p.turn

	user.sha256 = derive("second")
	for password, right := range map[string]bool{"first": false, "second": true, "": false} {
		if err := p.Check(t.Context(), "host", "ann", password, nil); (err == nil) != right || errors.Is(err, ErrBusy) {
			t.Errorf("%q after the change: %v", password, err)
		}
	}
}
