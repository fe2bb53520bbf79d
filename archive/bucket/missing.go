package bucket

import (
	"context"
	"errors"

	"kaas/internal/objstore"
)

// listingPage is how many objects one request lists.
const listingPage = 1000

// FindMissing returns the objects that a cut names and that the store lacks or has cut short, and
// about how many requests that took. It lists each kind from the oldest object that is named.
func FindMissing(ctx context.Context, s objstore.Store, c *Cut) (missing map[ObjectID]bool, requests int64, _ error) {
	neededBytes := map[ObjectID]int64{}
	for _, p := range c.Partitions {
		for _, g := range p.Segments {
			for _, e := range g.Extents {
				id := e.Object
				neededBytes[id] = max(neededBytes[id], e.At+e.SizeBytes+int64(g.TableBytes))
			}
		}
	}
	return FindShort(ctx, s, neededBytes)
}

// FindShort is FindMissing for objects with their least sizes. It changes the map.
func FindShort(ctx context.Context, s objstore.Store, neededBytes map[ObjectID]int64) (missing map[ObjectID]bool, requests int64, _ error) {
	oldest := map[Kind]ObjectID{}
	for id := range neededBytes {
		if first, ok := oldest[id.Kind]; !ok || id.compare(first) < 0 {
			oldest[id.Kind] = id
		}
	}
	for kind, first := range oldest {
		key := first.Key()
		objects, err := s.List(ctx, kind.prefix(), key[:len(key)-1])
		requests += 1 + int64(len(objects)/listingPage)
		if err != nil {
			return nil, requests, err
		}
		for _, o := range objects {
			if id, ok := parseObjectKey(kind, o.Key); ok && o.SizeBytes >= neededBytes[id] {
				delete(neededBytes, id)
			}
		}
	}
	missing = make(map[ObjectID]bool, len(neededBytes))
	for id := range neededBytes {
		missing[id] = true
	}
	return missing, requests, nil
}

// NeedsSalvage reports whether Claim has failed for a reason that Options.Salvage tolerates.
func NeedsSalvage(err error) bool { return errors.Is(err, errBroken) }
