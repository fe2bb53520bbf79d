package backup

import (
	"context"
	"errors"
	"io"

	"kaas/internal/objstore"
)

// spanStore answers the ascending Gets of one object from a single response, which ends at end.
// The reader of a Get is valid until the next.
type spanStore struct {
	objstore.Store
	end     int64
	body    io.ReadCloser // nil before the first Get and after an error
	at      int64         // of the body's next byte
	missing error
}

func (s *spanStore) Get(ctx context.Context, key string, at, sizeBytes int64) (io.ReadCloser, error) {
	if s.missing != nil {
		return nil, s.missing
	}
	if s.body == nil || at < s.at {
		s.release()
		body, err := s.Store.Get(ctx, key, at, max(s.end-at, sizeBytes))
		if errors.Is(err, objstore.ErrShort) { // the first extents of a truncated object are intact
			return s.Store.Get(ctx, key, at, sizeBytes)
		} else if errors.Is(err, objstore.ErrNotFound) {
			s.missing = err
		}
		if err != nil {
			return nil, err
		}
		s.body, s.at = body, at
	}
	if _, err := io.CopyN(io.Discard, s, at-s.at); err != nil {
		return nil, err
	}
	return io.NopCloser(io.LimitReader(s, sizeBytes)), nil
}

func (s *spanStore) Read(p []byte) (int, error) {
	if s.body == nil {
		return 0, io.EOF
	}
	n, err := s.body.Read(p)
	if s.at += int64(n); err != nil {
		s.release()
	}
	return n, err
}

func (s *spanStore) release() {
	if s.body != nil {
		_ = s.body.Close() // the checksums have judged what was read
		s.body = nil
	}
}
