package delaylink

import (
	"errors"
	"testing"
	"time"
)

// ForTest makes a link that is closed with the test. It skips the test where there can be none.
func ForTest(t testing.TB, roundTrip time.Duration) *Link {
	t.Helper()
	link, err := New(roundTrip)
	if errors.Is(err, ErrUnavailable) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := link.Close(); err != nil {
			t.Error(err)
		}
	})
	return link
}
