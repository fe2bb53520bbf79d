package contain

import (
	"sync"
	"sync/atomic"
)

// Injected is the value of a panic that a test causes on purpose. In tests all others are fatal.
type Injected string

type point struct{ name, subject string }

var (
	injections atomic.Int64
	injected   sync.Map
)

// Inject makes Point panic for this name and subject until stop is called. Only tests call it.
// It affects the whole process, so the subject should be a topic or group of the test alone.
func Inject(name, subject string) (stop func()) {
	injected.Store(point{name, subject}, true)
	injections.Add(1)
	return sync.OnceFunc(func() {
		injected.Delete(point{name, subject})
		injections.Add(-1)
	})
}

// Point is a place where tests can inject a panic. Otherwise it costs one atomic load.
func Point(name, subject string) {
	if injections.Load() > 0 {
		panicIfInjected(name, subject)
	}
}

func panicIfInjected(name, subject string) {
	if _, found := injected.Load(point{name, subject}); found {
		panic(Injected(name + " of " + subject))
	}
}
