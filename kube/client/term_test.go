package client

import (
	"testing"
	"time"
)

// After SIGCONT, a write can come before the timer that ends the term.
func TestTermAsksTheClock(t *testing.T) {
	term := newTerm(t.Context(), time.Now(), time.Hour)
	defer term.revoke()
	if !term.Valid() {
		t.Error("a new term is not valid")
	}
	if term.validity.Store(&validity{until: time.Now()}); term.Valid() || term.Context().Err() != nil {
		t.Errorf("before its timer, an expired term has Valid %v and the error %v", term.Valid(), term.Context().Err())
	}
}
