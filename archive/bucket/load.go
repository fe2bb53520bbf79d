package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"kaas/internal/contain"
	"kaas/internal/objstore"
)

// At most this many manifests, and bytes of them, are downloaded at once. A larger one goes alone.
const (
	bucketManifestReaders   = 16
	bucketManifestReadBytes = 2 << 20
)

// listed is a manifest in a listing.
type listed struct {
	manifestName
	sizeBytes int64
	modified  time.Time
}

// listManifests returns the manifests after a key, oldest first.
func listManifests(ctx context.Context, s objstore.Store, after string) (found []listed, err error) {
	objects, err := s.List(ctx, manifestsPrefix, after)
	found = slices.Grow(found, len(objects))
	for _, o := range objects {
		if name, ok := parseManifestKey(o.Key); ok {
			found = append(found, listed{name, o.SizeBytes, o.Modified})
		}
	}
	return found, err
}

func damaged(s objstore.Store, key string, cause error) error {
	switch {
	case errors.Is(cause, errFormat):
		return fmt.Errorf("cannot read %s/%s: %w", s, key, cause)
	case errors.Is(cause, io.EOF):
		cause = io.ErrUnexpectedEOF
	}
	return errorf(ErrDamaged, "%s/%s is damaged: %w", s, key, cause)
}

// missing classifies the errors that say that an object is not as a manifest describes it.
func missing(err error) error {
	if errors.Is(err, objstore.ErrNotFound) || errors.Is(err, objstore.ErrShort) {
		return classified{err, ErrDamaged}
	}
	return err
}

// get reads a range into memory.
func get(ctx context.Context, s objstore.Store, key string, at, sizeBytes, mostBytes int64) ([]byte, error) {
	if sizeBytes > mostBytes || sizeBytes < 0 {
		return nil, damaged(s, key, fmt.Errorf("it has %d bytes where at most %d are possible", sizeBytes, mostBytes))
	} else if sizeBytes == 0 { // S3 has no empty range
		return nil, nil
	}
	body, err := s.Get(ctx, key, at, sizeBytes)
	if err != nil {
		return nil, missing(err)
	}
	content := make([]byte, sizeBytes)
	_, err = io.ReadFull(body, content)
	return content, missing(errors.Join(err, body.Close()))
}

// read downloads and decodes one manifest that needs no other.
func (d *decoder) read(ctx context.Context, s objstore.Store, l listed) (*manifest, error) {
	return d.readAll(ctx, s, nil, []listed{l})
}

// readAll applies manifests to m in their order.
func (d *decoder) readAll(ctx context.Context, s objstore.Store, m *manifest, list []listed) (*manifest, error) {
	budgetBytes := int64(bucketChainBytes)
	for len(list) > 0 {
		group := nextDownloads(list)
		list = list[len(group):]
		contents, errs := make([][]byte, len(group)), make([]error, len(group))
		var readers sync.WaitGroup
		for i, l := range group {
			mostBytes := max(budgetBytes, 0)
			readers.Go(func() {
				errs[i] = contain.Archiver.Run(nil, func() (err error) {
					contents[i], err = get(ctx, s, l.key(), 0, l.sizeBytes, mostBytes)
					return err
				})
			})
			budgetBytes -= l.sizeBytes
		}
		readers.Wait()
		for i, l := range group {
			if errs[i] != nil {
				return nil, errs[i]
			}
			var err error
			if m, err = d.decode(l.manifestName, contents[i], m); err != nil {
				return nil, damaged(s, l.key(), err)
			}
		}
	}
	return m, nil
}

// nextDownloads returns the first manifests of a list that are downloaded together.
func nextDownloads(list []listed) []listed {
	var sizeBytes int64
	for i, l := range list {
		sizeBytes += l.sizeBytes
		if i == bucketManifestReaders || i > 0 && sizeBytes > bucketManifestReadBytes {
			return list[:i]
		}
	}
	return list
}

func errGap(s objstore.Store, id CutID) error {
	return errorf(ErrDamaged, "the manifest %s/%s%s.* is missing", s, manifestsPrefix, id)
}

// advance returns the last manifest of a listing. m, which may be nil, is the one before the listing.
func advance(ctx context.Context, s objstore.Store, m *manifest, list []listed) (*manifest, error) {
	if len(list) == 0 {
		return m, nil
	}
	first := len(list) - 1
	for ; !list[first].complete; first-- {
		needed := CutID{list[first].Term, list[first].Number - 1}
		if first == 0 && m != nil && m.name.CutID == needed {
			break
		} else if first == 0 || list[first-1].CutID != needed {
			return nil, errGap(s, needed)
		} else if len(list)-first > bucketDeltas {
			return nil, damaged(s, list[len(list)-1].key(), errors.New("it follows too many deltas"))
		}
	}
	d := decoder{codec: codec{growInPlace: true}}
	return d.readAll(ctx, s, m, list[first:])
}

// Load returns the newest cut, or the newest one at or before a time. It writes nothing.
func Load(ctx context.Context, s objstore.Store, at time.Time) (*Cut, error) {
	list, err := listCuts(ctx, s)
	if err != nil {
		return nil, err
	}
	if !at.IsZero() {
		t, err := readTimeline(ctx, s, list)
		if err != nil {
			return nil, err
		}
		if list, err = t.upTo(at); err != nil {
			return nil, err
		}
	}
	m, err := advance(ctx, s, nil, list)
	if err != nil {
		return nil, withRemedy(err)
	}
	return m.cut, nil
}

func withRemedy(err error) error {
	if errors.Is(err, ErrDamaged) {
		return fmt.Errorf("%w. Bring the object back, or restore an earlier cut with kaas restore --at. %s", err, salvageAdvice)
	}
	return err
}

// listCuts lists all manifests, of which there must be one.
func listCuts(ctx context.Context, s objstore.Store) ([]listed, error) {
	list, err := listManifests(ctx, s, "")
	if err == nil && len(list) == 0 {
		err = errorf(ErrEmpty, "%s has no manifest: no backup into it has finished, or the prefix is wrong", s)
	}
	return list, err
}
