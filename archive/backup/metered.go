package backup

import (
	"context"
	"io"
	"strings"
	"sync/atomic"

	"kaas/internal/objstore"
)

// meteredStore counts requests, and throttles the upload of records if it has a meter.
type meteredStore struct {
	objstore.Store
	meter *meter

	puts, gets, lists, deletes, failed, uploadedBytes atomic.Int64
}

func (s *meteredStore) report(into *Status) {
	into.Requests = map[objstore.Op]int64{
		objstore.OpPut: s.puts.Load(), objstore.OpGet: s.gets.Load(), objstore.OpList: s.lists.Load(), objstore.OpDelete: s.deletes.Load(),
	}
	into.FailedRequests, into.UploadedBytes = s.failed.Load(), s.uploadedBytes.Load()
}

func (s *meteredStore) count(ctx context.Context, requests *atomic.Int64, err error) error {
	if requests.Add(1); err != nil && ctx.Err() == nil {
		s.failed.Add(1)
	}
	return err
}

func (s *meteredStore) Put(ctx context.Context, key string, body io.ReaderAt, sizeBytes int64) error {
	var metered *meteredBody
	if s.meter != nil && !strings.HasPrefix(key, "manifests/") && !strings.HasPrefix(key, "claims/") {
		metered = &meteredBody{ReaderAt: body, sizeBytes: sizeBytes, charge: func(n int64) error { return s.meter.add(ctx, int(n)) }}
		body = metered
	}
	if err := s.count(ctx, &s.puts, s.Store.Put(ctx, key, body, sizeBytes)); err != nil {
		return err
	}
	s.uploadedBytes.Add(sizeBytes)
	if metered != nil {
		return metered.charge(sizeBytes - min(max(metered.readBytes.Load()-sizeBytes, 0), sizeBytes))
	}
	return nil
}

// meteredBody charges the second pass over a body. A store reads it for its checksum first, and then sends it.
type meteredBody struct {
	io.ReaderAt
	sizeBytes int64
	charge    func(int64) error
	readBytes atomic.Int64
}

func (b *meteredBody) ReadAt(p []byte, at int64) (int, error) {
	n, err := b.ReaderAt.ReadAt(p, at)
	after := b.readBytes.Add(int64(n))
	if due := min(after, 2*b.sizeBytes) - max(after-int64(n), b.sizeBytes); due > 0 {
		if err := b.charge(due); err != nil {
			return 0, err
		}
	}
	return n, err
}

func (s *meteredStore) Get(ctx context.Context, key string, at, sizeBytes int64) (io.ReadCloser, error) {
	body, err := s.Store.Get(ctx, key, at, sizeBytes)
	return body, s.count(ctx, &s.gets, err)
}

func (s *meteredStore) List(ctx context.Context, prefix, after string) ([]objstore.Object, error) {
	objects, err := s.Store.List(ctx, prefix, after)
	return objects, s.count(ctx, &s.lists, err)
}

func (s *meteredStore) Delete(ctx context.Context, keys []string) error {
	return s.count(ctx, &s.deletes, s.Store.Delete(ctx, keys))
}
