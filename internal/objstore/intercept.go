package objstore

import (
	"context"
	"errors"
	"io"
)

// Op is a kind of request.
type Op string

// The requests of a Store.
const (
	OpPut    Op = "put"
	OpGet    Op = "get"
	OpList   Op = "list"
	OpDelete Op = "delete"
)

// Interceptor runs around each call of a Store. It can count, delay or fail the call, or run it and lose
// the result. The key is the prefix of a List, and the first key of a Delete.
type Interceptor func(ctx context.Context, op Op, key string, call func() error) error

// Intercept returns a Store whose calls go through f.
func Intercept(s Store, f Interceptor) Store { return intercepted{s, f} }

type intercepted struct {
	Store
	f Interceptor
}

func (s intercepted) Put(ctx context.Context, key string, body io.ReaderAt, sizeBytes int64) error {
	return s.f(ctx, OpPut, key, func() error { return s.Store.Put(ctx, key, body, sizeBytes) })
}

func (s intercepted) Get(ctx context.Context, key string, at, sizeBytes int64) (body io.ReadCloser, err error) {
	err = s.f(ctx, OpGet, key, func() (err error) {
		body, err = s.Store.Get(ctx, key, at, sizeBytes)
		return err
	})
	if err != nil && body != nil {
		return nil, errors.Join(err, body.Close())
	}
	return body, err
}

func (s intercepted) List(ctx context.Context, prefix, after string) (found []Object, err error) {
	err = s.f(ctx, OpList, prefix, func() (err error) {
		found, err = s.Store.List(ctx, prefix, after)
		return err
	})
	if err != nil {
		return nil, err
	}
	return found, nil
}

func (s intercepted) Delete(ctx context.Context, keys []string) error {
	if len(keys) == 0 {
		return nil
	}
	return s.f(ctx, OpDelete, keys[0], func() error { return s.Store.Delete(ctx, keys) })
}
