package backup

import (
	"context"
	"errors"

	"kaas/archive/bucket"
	"kaas/meta"
)

// namePinned gives the partitions that kaas restore --topic has put on the volume entries with
// their remote segments. It takes those from the pinned cut, and reads no records. A partition that
// gets no entry here is stale, because the backup lacks its remote segments.
func (t *term) namePinned(ctx context.Context) error {
	lacking := map[meta.UUID][]*tracked{}
	for _, p := range t.tracked {
		l := p.log
		if l == nil || l.failure != nil || p.entry != nil && len(p.entry.Segments) > 0 {
			continue
		}
		if l.remote().checkHeld(l.path, nil, t.logStart(p)) != nil {
			lacking[l.topicID] = append(lacking[l.topicID], p)
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	pins, err := t.place.Pins()
	if err != nil {
		return err
	}
	for _, pin := range pins {
		if lacking[pin.TopicID] == nil {
			continue
		}
		cut, err := pin.Load(ctx, t.Store)
		if errors.Is(err, bucket.ErrDamaged) { // such as in another bucket
			continue
		} else if err != nil {
			return err
		}
		objects := segmentsByLocator(cut)
		for _, p := range lacking[pin.TopicID] {
			err := t.namePinnedOf(p, objects)
			if isTransient(err) {
				return err
			}
			p.log.failure = err
		}
	}
	return nil
}

func segmentsByLocator(c *bucket.Cut) map[string]*bucket.Segment {
	objects := map[string]*bucket.Segment{}
	for _, p := range c.Partitions {
		for _, s := range p.Segments {
			if remote, ok := s.Remote(); ok {
				objects[remote.Locator] = s
			}
		}
	}
	return objects
}

func (t *term) namePinnedOf(p *tracked, objects map[string]*bucket.Segment) error {
	l := p.log
	plan, _, err := l.inspect()
	if err != nil {
		return err
	}
	remote, err := plan.ReadRemote()
	if err != nil || remote == nil {
		return err
	}
	e := &bucket.Partition{Name: l.name, TopicID: l.topicID, Index: l.index, LogDir: l.logDir, LogStart: remote.LogStart, CleanedTo: -1}
	for _, g := range remote.Segments {
		if objects[g.Locator] == nil {
			return nil
		}
		e.Segments = append(e.Segments, objects[g.Locator])
	}
	t.writer.Readmit(e.Segments)
	p.entry = e
	return nil
}
