package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"kaas/archive/bucket"
	"kaas/internal/objstore"
	"kaas/internal/vfs"
	"kaas/logstore/remotelog"
)

// evictedSegment is a segment whose only copy is in the bucket.
type evictedSegment struct {
	partition string
	remotelog.Segment
}

// evictedSegments returns what the volume's kaas-remote files name. After an error with some
// partitions, it still has the segments of the others.
func evictedSegments(ctx context.Context, s source) (map[bucket.ObjectID]evictedSegment, error) {
	places, err := s.locate(ctx)
	evicted := map[bucket.ObjectID]evictedSegment{}
	for name, p := range places {
		if failure := addEvicted(evicted, &partitionLog{place: p}); failure != nil && err == nil {
			err = fmt.Errorf("%s: %w", name, failure)
		}
	}
	return evicted, err
}

func addEvicted(evicted map[bucket.ObjectID]evictedSegment, l *partitionLog) error {
	if l.err != nil {
		return l.err
	}
	plan, _, err := l.inspect()
	if err != nil {
		return err
	}
	remote, err := plan.ReadRemote()
	if err != nil || remote == nil {
		return err
	}
	for _, g := range remote.Segments {
		locator, err := bucket.ParseLocator([]byte(g.Locator))
		if err != nil {
			return err
		}
		evicted[locator.Object] = evictedSegment{l.name, g}
	}
	return nil
}

// reserveEvicted protects the records of a volume that has lost its prefix from the new writer. A
// copy never had the prefix, and must not keep the original's segments from expiring.
func reserveEvicted(ctx context.Context, store objstore.Store, s source, installation string) error {
	place := bucket.PlaceAt(vfs.OS, s.home(), s.clusterID())
	if copied, err := place.IsCopy(installation); copied || err != nil {
		return err
	}
	evicted, err := evictedSegments(ctx, s)
	return errors.Join(err, bucket.Reserve(ctx, store, slices.Collect(maps.Keys(evicted))))
}

// checkEvicted keeps a forced backup that cannot succeed from deposing the prefix's writer.
func checkEvicted(ctx context.Context, store objstore.Store, s source) error {
	evicted, err := evictedSegments(ctx, s)
	if err != nil {
		return fmt.Errorf("%w. Nothing was changed; try again, or run kaas doctor", err)
	}
	neededBytes := map[bucket.ObjectID]int64{}
	for id, g := range evicted {
		neededBytes[id] = g.SizeBytes
	}
	absent, _, err := bucket.FindShort(ctx, store, neededBytes)
	if len(absent) == 0 {
		return err
	}
	last := slices.MaxFunc(slices.Collect(maps.Keys(absent)), func(a, b bucket.ObjectID) int {
		return cmp.Compare(evicted[a].EndOffset, evicted[b].EndOffset)
	})
	g := evicted[last]
	return fmt.Errorf("%s lacks %d segments that have left this volume, such as %s with the offsets "+
		"%d to %d of %s. Nothing was changed. Correct the URL, or copy all objects from the prefix "+
		"that has them. If they are lost, kaas topics trim gives those offsets up, "+
		"with all before them",
		store, len(absent), last.Key(), g.BaseOffset, g.EndOffset-1, g.partition)
}
