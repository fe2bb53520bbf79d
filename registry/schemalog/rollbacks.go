package schemalog

import (
	"fmt"
	"time"

	"kaas/meta/lineage"
	"kaas/registry/state"
)

// rollbacks returns the restores and the promotion that a writable log has behind it. The log stores
// the names, so they must never change.
//
// Every promotion counts. The broker cannot tell whether it was forced, and the source's registry
// may go on giving out ids after any of them. The serving epoch comes from the clock, so it tells
// a promotion from that of an earlier copy.
func (p *local) rollbacks() (all []state.Rollback, err error) {
	o := &p.owner.o
	if o.Restored != nil {
		all = append(all, rollbackOf(*o.Restored))
	}
	if o.TopicRestores != nil {
		notes, err := o.TopicRestores(p.log.TopicID)
		if err != nil {
			return nil, err
		}
		for _, note := range notes {
			all = append(all, rollbackOf(note))
		}
	}
	if mirror := p.log.Mirror().File; mirror != nil {
		event := fmt.Sprintf("promotion at offset %d, epoch %d", mirror.PromotedAt, mirror.ServingEpoch)
		all = append(all, state.Rollback{Event: event})
	}
	return all, nil
}

func rollbackOf(n lineage.RestoreNote) state.Rollback {
	return state.Rollback{
		Event:   "restore at " + time.UnixMilli(n.RestoredMs).UTC().Format(time.RFC3339Nano),
		Seconds: (n.RestoredMs - n.CutMs) / 1000,
	}
}
