// Package contain turns a panic into an error where the state that it may have damaged can be
// discarded. Without that, a client's retry or a stored record would end the broker at each start.
//
// Code that changes a log or commits it must never run below Run or Recovered without Fatal.
// The counts belong to the process.
package contain

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
)

// Site is a kind of work whose panics are contained.
type Site int

// The sites. Their names are label values of a metric.
const (
	Request Site = iota
	Coordinator
	Cleaner
	Archiver
	Mirroring
	Console
	// Sites is the number of sites.
	Sites
)

var siteNames = [Sites]string{
	"request", "coordinator", "cleaner", "archiver", "mirroring", "console",
}

func (s Site) String() string { return siteNames[s] }

// ErrPanic is wrapped by the error of each contained panic.
var ErrPanic = errors.New("internal error")

// FatalVariable names the environment variable that turns containment off when it is 1. Test
// harnesses set it, so that a bug cannot hide behind a client's retry.
const FatalVariable = "KAAS_FATAL_PANICS"

var (
	strict = testing.Testing() || os.Getenv(FatalVariable) == "1"
	counts [Sites]atomic.Int64
	// logged has a key for each place in the code whose panic has been logged.
	logged sync.Map
)

// Count returns how many panics were contained at the site.
func (s Site) Count() int64 { return counts[s].Load() }

// Run calls work and returns its error, or that of its panic. The attributes are slog's, and name
// what the work was about.
func (s Site) Run(logger *slog.Logger, work func() error, attributes ...any) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = s.Recovered(logger, cause, attributes...)
		}
	}()
	return work()
}

// Recovered counts a panic, logs its stack the first time, and returns it as an error. Call it from
// the deferred function that recovered cause. It panics again if the panic must stay fatal.
// Without a logger, the stack goes to standard error.
func (s Site) Recovered(logger *slog.Logger, cause any, attributes ...any) error {
	_, isFatal := cause.(fatal)
	_, isInjected := cause.(Injected)
	if isFatal || strict && !isInjected {
		panic(cause)
	}
	counts[s].Add(1)
	var place [12]uintptr
	runtime.Callers(2, place[:])
	if _, seen := logged.LoadOrStore(place, true); !seen {
		if logger == nil {
			logger = slog.New(slog.NewJSONHandler(os.Stderr, nil))
		}
		logger.With(attributes...).Error(
			"a panic was contained; this is a bug in kaas, please report it",
			slog.String("site", s.String()),
			slog.String("panic", fmt.Sprint(cause)),
			slog.String("stack", string(debug.Stack())))
	}
	return fmt.Errorf("%w: %v", ErrPanic, cause)
}

// fatal is a panic that Recovered passes on.
type fatal struct{ cause any }

func (f fatal) Error() string { return fmt.Sprint(f.cause) }

// Fatal, when deferred, makes a panic of its function end the process even below Run.
func Fatal() {
	if cause := recover(); cause != nil {
		panic(fatal{cause})
	}
}
