package vfs

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestStaleLookupIsRepeatedWithoutRenames(t *testing.T) {
	err := retryStale(func() error {
		if renames.TryRLock() {
			renames.RUnlock() // +checklocksignore
			return unix.ESTALE
		}
		return nil
	})
	if err != nil {
		t.Errorf("a rename could run beside each attempt: %v", err)
	}
}

func TestLastingErrorsAreReturned(t *testing.T) {
	for failure, want := range map[error]int{unix.ESTALE: 1 + staleRetries, unix.ENOENT: 1} {
		calls := 0
		err := retryStale(func() error {
			calls++
			return failure
		})
		if err != failure || calls != want {
			t.Errorf("got %v after %d calls, want %v after %d", err, calls, failure, want)
		}
	}
}
