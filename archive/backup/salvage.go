package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"kaas/archive/bucket"
	"kaas/logstore/recovery"
	"kaas/logstore/remotelog"
)

// nameEvicted gives the entries the objects that the partitions' kaas-remote files name. A salvaged cut lacks
// those that only unreadable manifests have, and they would be deleted as orphans.
func (t *term) nameEvicted(ctx context.Context) (entries []*bucket.Partition, _ error) {
	for name, p := range t.tracked {
		if p.log != nil && p.log.err == nil { // the round refuses the others
			if err := t.nameEvictedOf(ctx, p); err != nil {
				return nil, fmt.Errorf("%s: cannot enter its tiered segments into a new chain: %w. "+
					"The backup is unchanged; kaas doctor names the offsets that the bucket lacks", name, err)
			}
		}
		entries = append(entries, p.entry)
	}
	return entries, nil
}

func (t *term) nameEvictedOf(ctx context.Context, p *tracked) error {
	l := p.log
	plan, _, err := l.inspect()
	if err != nil {
		return err
	}
	e := bucket.Partition{Name: l.name, TopicID: l.topicID, Index: l.index, LogDir: l.logDir, CleanedTo: -1}
	if p.entry != nil {
		e = *p.entry
	}
	remote, err := plan.ReadRemote()
	if errors.Is(err, recovery.ErrRemoteLost) && e.Remote(plan.LocalStart()).Summary().EndOffset == plan.LocalStart() {
		return nil // the leader rebuilds the file from this entry
	} else if err != nil || remote == nil || len(remote.Segments) == 0 {
		return err
	}
	evicted, positions := make([]*bucket.Segment, len(remote.Segments)), map[int64]int{}
	for i, g := range remote.Segments {
		positions[g.BaseOffset] = i
	}
	err = each(remote.Segments, restoreDownloads, func(g remotelog.Segment) (err error) {
		s := e.Segment(g.BaseOffset)
		if !isObjectOf(s, g) {
			s, err = t.writer.Adopt(ctx, g)
		}
		evicted[positions[g.BaseOffset]] = s
		return err
	})
	if err != nil {
		return err
	}
	from, to := evicted[0].Base, evicted[len(evicted)-1].End
	before := slices.DeleteFunc(slices.Clone(e.Segments[:headLength(e.Segments, from)]), func(s *bucket.Segment) bool { return s.End > from })
	e.Segments = slices.Concat(before, evicted, e.Segments[headLength(e.Segments, to):])
	p.entry = &e
	return nil
}

func isObjectOf(s *bucket.Segment, g remotelog.Segment) bool {
	if s == nil {
		return false
	}
	named, _ := s.Remote()
	return named.Locator == g.Locator
}
