package mirror

import (
	"context"
	"maps"
	"slices"
)

// describe returns the source's metadata for the partitions, which are in order. A new leader or a
// deleted topic makes a fetch fail, so topics without trouble are read in turns, within routingBytes.
func (w *watcher) describe(ctx context.Context, partitions []*partition) (sourceMetadata, error) {
	old := w.described
	w.described = sourceMetadata{} // after an error everything is read again
	w.rounds++
	rounds := roundsFor(old.sizeBytes(), routingBytes)
	if w.wantsFresh() {
		rounds = 1
	}
	due, kept := []string{}, map[string]bool{}
	for _, p := range partitions {
		name := p.log.Topic
		if !w.selects(name) {
			continue
		}
		kept[name] = true
		if _, known := old.partitions[p.key()]; !known || p.needsMetadata() || (w.rounds+len(kept))%rounds == 0 {
			due = append(due, name)
		}
	}
	described, err := w.source.metadata(ctx, slices.Compact(due))
	if err != nil {
		return described, err
	}
	maps.DeleteFunc(kept, func(name string, _ bool) bool { return described.topics[name] != nil })
	for name := range kept {
		if t := old.topics[name]; t != nil {
			described.add(t)
		}
	}
	w.described = described
	return described, nil
}

func (p *partition) needsMetadata() bool {
	k := p.progress()
	return p.log.Mirror().File == nil && p.log.ReadOnly() ||
		p.copying() && (k.routing != trouble{} || k.fetching != trouble{})
}
