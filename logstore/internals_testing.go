package logstore

import (
	"context"
	"errors"
)

// Internals lets tests take single steps of a store.
type Internals struct {
	// Checkpoint advances the recovery points, as the janitor does at its interval.
	Checkpoint func()
	// Kill stops the store and leaves everything as it is: no checkpoint, no snapshot, no clean mark.
	Kill func() error
}

// ForTests returns the internals of s.
func ForTests(s *Store) Internals {
	return Internals{Checkpoint: s.checkpoint, Kill: s.kill}
}

func (s *Store) kill() error {
	s.compactor.Stop()
	s.retrier.Stop()
	s.compactor.Wait()
	s.retrier.Wait()
	s.mover.Stop()
	s.mover.Wait()
	s.probes.Stop()
	s.probes.Wait()
	s.stopShared()
	s.janitor.Stop()
	s.committer.Close()
	var err error
	for _, d := range s.dirs {
		err = errors.Join(err, d.Commits.Stop(false))
	}
	for _, p := range s.All() {
		p.Close()
	}
	s.segments.StopAhead()
	s.segments.Deletions.ReleaseDue(1 << 62)
	s.segments.Cache.RemoveObsolete()
	s.segments.Reclaim.Flush(context.Background())
	return errors.Join(err, s.unlock())
}
