package bucket

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"kaas/internal/objstore"
)

// When a prefix passes to another copy of a volume, the first may still exist and be the one that
// matters, as after a drill with its configuration. Its evicted segments are only in the bucket, and the new
// writer's retention would delete them. A reservation names such objects, and no writer deletes them
// until somebody releases it.

const (
	reservationsPrefix = "reservations/"
	// reservationObjects is the most keys in one reservation, and reservationBytes bounds its size.
	reservationObjects = 100_000
	reservationBytes   = 100 * reservationObjects
)

var reservationKey = regexp.MustCompile("^" + reservationsPrefix + "[0-9a-f]{32}$")

// Reserve keeps segment objects from being deleted until Release. It needs no claim.
func Reserve(ctx context.Context, s objstore.Store, ids []ObjectID) error {
	sorted := slices.SortedFunc(slices.Values(ids), ObjectID.compare)
	for group := range slices.Chunk(sorted, reservationObjects) {
		var body []byte
		for _, id := range group {
			body = fmt.Appendln(body, id.Key())
		}
		key := fmt.Sprintf("%s%.16x", reservationsPrefix, sha256.Sum256(body))
		content := seal(body)
		if err := s.Put(ctx, key, bytes.NewReader(content), int64(len(content))); err != nil {
			return err
		}
	}
	return nil
}

// reserveTiered reserves what the volume that has made a cut may have evicted.
func reserveTiered(ctx context.Context, s objstore.Store, c *Cut) error {
	var ids []ObjectID
	for _, p := range c.Partitions {
		for _, g := range p.Segments {
			if locator, whole := g.Locator(); whole && p.Tiered {
				ids = append(ids, locator.Object)
			}
		}
	}
	return Reserve(ctx, s, ids)
}

// reserveForLastWriter follows the claim of another volume. loaded, which may be nil, saves reading
// the newest cut again. If that cannot be read, nobody knows which segment objects are tiered.
func (v survey) reserveForLastWriter(ctx context.Context, loaded *manifest) (err error) {
	if len(v.manifests) == 0 {
		return nil
	}
	if loaded == nil || loaded.name != v.newest().manifestName {
		loaded, err = advance(ctx, v.store, nil, v.manifests)
	}
	if err == nil {
		return reserveTiered(ctx, v.store, loaded.cut)
	}
	if !errors.Is(err, ErrDamaged) {
		return err
	}
	ids, err := listObjects(ctx, v.store, KindSegment)
	if err != nil {
		return err
	}
	return Reserve(ctx, v.store, ids)
}

func listReservations(ctx context.Context, s objstore.Store) ([]objstore.Object, error) {
	objects, err := s.List(ctx, reservationsPrefix, "")
	isForeign := func(o objstore.Object) bool { return !reservationKey.MatchString(o.Key) }
	return slices.DeleteFunc(objects, isForeign), err
}

// withoutReserved returns those keys of segment objects that may be deleted.
func (w *Writer) withoutReserved(ctx context.Context, keys []string) ([]string, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	reservations, err := listReservations(ctx, w.store)
	if err != nil {
		return nil, err
	}
	reserved := map[string]bool{}
	for _, o := range reservations {
		content, err := get(ctx, w.store, o.Key, 0, o.SizeBytes, reservationBytes)
		if err != nil {
			return nil, err
		}
		body, err := unseal(content)
		if err != nil {
			return nil, damaged(w.store, o.Key, err)
		}
		for key := range strings.FieldsSeq(string(body)) {
			reserved[key] = true
		}
	}
	expired := len(keys)
	keys = slices.DeleteFunc(keys, func(key string) bool { return reserved[key] })
	if len(keys) < expired && w.reserved != nil {
		w.reserved(expired - len(keys))
	}
	return keys, nil
}

// Release removes all reservations. A later Collect deletes the objects that no cut needs.
func (w *Writer) Release(ctx context.Context) error {
	reservations, err := listReservations(ctx, w.store)
	if err != nil {
		return err
	}
	var keys []string
	for _, o := range reservations {
		keys = append(keys, o.Key)
	}
	return w.remove(ctx, keys)
}
