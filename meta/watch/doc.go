// Package watch keeps a component up to date with the resources of a meta.ResourceStore. A Loop
// lists the resources, watches from the revision of that list, and lists again when a watch ends.
// It retries a failed list with backoff.
//
// The component sees only complete lists. While the store fails, no callback runs, so the last
// known state stays in force and a failure never looks like a deletion. What an empty list means is
// the component's decision.
//
// # Goroutines and locks
//
// A Loop has one goroutine. Callbacks, tasks and submitted functions all run on it, one at a time,
// so the state that they share needs no lock. The exception is the first Sync of Loop.Start, which
// runs on the caller's goroutine before the loop's own exists.
package watch
