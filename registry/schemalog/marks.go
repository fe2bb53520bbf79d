package schemalog

import (
	"maps"
	"slices"
	"sync"

	"kaas/meta"
	"kaas/meta/config"
	"kaas/registry/schemaids"
	"kaas/registry/state"
)

// marks are the highest ids on the volume, as the leader knows them. They outlive the topic. The shard
// raises them before it writes an id, and the rounds for the ids that it has not written.
type marks struct {
	dir *schemaids.Dir // nil: nothing is stored

	mu sync.Mutex
	// known is nil until it is read.
	// +checklocks:mu
	known schemaids.Marks
}

func add(to schemaids.Marks, given state.GivenID) {
	if given.Everywhere {
		to.Add(schemaids.All, given.ID)
	} else {
		to.Add(schemaids.Scope(given.Context), given.ID)
	}
}

// load reads the marks again, and returns the highest. The Mirror mark counts only for a log that is no copy.
func (m *marks) load(topics []*meta.Topic, isCopy bool) (highest int32, err error) {
	if m.dir == nil {
		return 0, nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	known, err := m.dir.Read()
	if err != nil {
		return 0, err
	}
	// An earlier release has set no mark, and its source may be gone from the configuration.
	mirrored := func(t *meta.Topic) bool { return t.Config[config.MirrorStateKey] != "" }
	if isCopy {
		delete(known, schemaids.Mirror)
	} else if slices.ContainsFunc(topics, mirrored) {
		if err := m.dir.NoteMirror(known); err != nil {
			return 0, err
		}
	}
	m.known = known
	for id := range maps.Values(known) {
		highest = max(highest, id)
	}
	return highest, nil
}

// floor returns the id above which a context continues. It follows load.
func (m *marks) floor(context string) int32 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return max(m.known[schemaids.Scope(context)], m.known[schemaids.All], m.known[schemaids.Mirror])
}

func (m *marks) raise(wanted schemaids.Marks) (err error) {
	if m.dir == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.known == nil {
		if m.known, err = m.dir.Read(); err != nil {
			return err
		}
	}
	return m.dir.Raise(m.known, wanted)
}

func (m *marks) raiseFor(records []state.Record) error {
	wanted := schemaids.Marks{}
	for _, r := range records {
		add(wanted, r.GivenID())
	}
	return m.raise(wanted)
}

// markImage raises the marks for the ids that this broker has not given out: those of an earlier
// release, of another registry, or of a mirror's source. After a failure the next round tries again.
func (p *local) markImage(s *snapshot) {
	if p.markedTo == s.position.end || p.markedTo > 0 && p.writer.Load() != nil {
		return
	}
	wanted := schemaids.Marks{}
	for given := range s.image.GivenIDs() {
		add(wanted, given)
	}
	if err := p.marks.raise(wanted); err != nil {
		p.markWarnings.Warn(p.owner.o.Logger, "the highest schema ids are not saved; retrying", "error", err)
		return
	}
	p.markedTo = s.position.end
}
