package logstore

import (
	"errors"
	"slices"

	"kaas/logstore/segment"
)

// rewriteIndexes writes the files of the indexes that were rebuilt in memory. It runs on the janitor.
func (s *Store) rewriteIndexes() {
	for _, p := range s.All() {
		if !slices.ContainsFunc(p.segments.Load().All, (*segment.Segment).StaleIndexFiles) {
			continue
		}
		if err := p.rewriteIndexes(); err != nil {
			s.logger.Warn("rebuilt index not written; it is used from memory", "topic", p.topic, "partition", p.id, "error", err)
		}
	}
}

func (p *Partition) rewriteIndexes() error {
	p.headMu.Lock() // no other segment gets the file names meanwhile
	defer p.headMu.Unlock()
	p.writeOutMu.Lock()
	defer p.writeOutMu.Unlock()
	var errs []error
	for _, g := range p.segments.Load().All {
		if p.Err() == nil && g.StaleIndexFiles() && g.Acquire() {
			errs = append(errs, g.RewriteIndexFiles())
			g.Release()
		}
	}
	return errors.Join(errs...)
}
