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
