// Package parallel runs a bounded number of calls at a time. Unlike with a plain errgroup.Group,
// the caller learns the error of every call, as a batch of partitions or resources requires.
// Signal wakes a goroutine that works in the background.
package parallel

import "golang.org/x/sync/errgroup"

// Map calls work for each index below n, at most limit at a time, and returns the errors by index.
// A failure does not stop the other calls.
func Map(n, limit int, work func(i int) error) []error {
	errs := make([]error, n)
	group := NewGroup(limit)
	for i := range n {
		group.Go(func() { errs[i] = work(i) })
	}
	group.Wait()
	return errs
}

// Group is for work that is not one flat list. Each call records its own result.
type Group struct{ calls errgroup.Group }

// NewGroup returns a group that runs at most limit calls at a time, and at least one.
func NewGroup(limit int) *Group {
	g := new(Group)
	g.calls.SetLimit(max(limit, 1))
	return g
}

// Go waits until fewer calls than the limit are running, and then starts work in a goroutine.
func (g *Group) Go(work func()) {
	g.calls.Go(func() error {
		work()
		return nil
	})
}

// Wait returns when all calls have returned.
func (g *Group) Wait() {
	_ = g.calls.Wait() // Go returns no error to the group
}
