// Package testutil has the helpers that the tests of several packages use. Only tests import it.
package testutil

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

const (
	pollTimeout = time.Minute
	// minPolls keeps a machine that was suspended for a while from counting as a timeout.
	minPolls = 2000
)

// Must ends the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Eventually polls check until it returns nil. After a minute it ends the test with the last error.
func Eventually(t testing.TB, check func() error) {
	t.Helper()
	deadline := time.Now().Add(pollTimeout)
	for polls := 0; ; polls++ {
		err := check()
		if err == nil {
			return
		}
		if polls > minPolls && time.Now().After(deadline) {
			t.Fatalf("timed out after %v: %v", pollTimeout, err)
		}
		time.Sleep(time.Millisecond)
	}
}

// Await is Eventually for a condition. what names the condition in the failure.
func Await(t testing.TB, what string, condition func() bool) {
	t.Helper()
	if condition() {
		return // without an allocation: tests that count allocations wait here too
	}
	pending := errors.New(what)
	Eventually(t, func() error {
		if condition() {
			return nil
		}
		return pending
	})
}

// SkipIfShort marks a test that is too slow for make test and make race. make test-long runs it.
func SkipIfShort(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow; make test-long runs it")
	}
}

// SkipUnderRace marks a test that counts allocations. make test runs it without the race detector, which adds some.
func SkipUnderRace(t testing.TB) {
	t.Helper()
	if RaceEnabled {
		t.Skip("counts allocations; make test runs it without the race detector")
	}
}

// ResidentBytes returns the RSS of this process.
func ResidentBytes(t testing.TB) int64 {
	t.Helper()
	text, err := os.ReadFile("/proc/self/statm")
	Must(t, err)
	var size, resident int64
	_, err = fmt.Sscan(string(text), &size, &resident)
	Must(t, err)
	return resident * int64(os.Getpagesize())
}

// CodeBlock returns the first fenced block of a language in a Markdown file.
func CodeBlock(t testing.TB, path, language string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	Must(t, err)
	_, rest, _ := strings.Cut(string(text), "\n```"+language+"\n")
	block, _, found := strings.Cut(rest, "\n```\n")
	if !found {
		t.Fatalf("%s has no block of %s", path, language)
	}
	return block + "\n"
}

// MemoryDir is t.TempDir on tmpfs if possible, where syncs cost nothing.
func MemoryDir(t testing.TB) string {
	dir, err := os.MkdirTemp("/dev/shm", "kaas-test-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { Must(t, os.RemoveAll(dir)) })
	return dir
}
