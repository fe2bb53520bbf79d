package contain

import "sync"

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
