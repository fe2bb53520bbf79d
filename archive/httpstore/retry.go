package httpstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/clock"
	"kaas/internal/objstore"
)

const (
	// retryFirstContact is how long a doubtful failure is retried before any request has succeeded.
	retryFirstContact = 5 * time.Second
	// The pause between two attempts grows from retryFirstPause to retryMaxPause.
	retryFirstPause = 200 * time.Millisecond
	retryMaxPause   = 10 * time.Second
	// retryWarningInterval is the least time between two warnings.
	retryWarningInterval = 10 * time.Second
)

// Outlook says whether a failure can pass by itself. All but lasting ones are retried once a request
// has succeeded. They differ before that, when the cause may be a mistake in the setup.
type Outlook int

const (
	// Lasting is a failure such as a missing object or permission.
	Lasting Outlook = iota
	// LikelySetup is a failure such as a refused connection or an unknown key. At first it is not retried.
	LikelySetup
	// Doubtful is a failure such as a closed connection or an expired token. At first it is retried briefly.
	Doubtful
	// Passing is a server's own request to try again.
	Passing
)

// retryable is an error with its outlook. Any other error is lasting.
type retryable struct {
	error
	outlook Outlook
}

func (r retryable) Unwrap() error { return r.error }

// WithOutlook marks an error for Retrying.
func WithOutlook(err error, outlook Outlook) error { return retryable{err, outlook} }

// OutlookOf returns the mark of WithOutlook.
func OutlookOf(err error) Outlook {
	e, _ := errors.AsType[retryable](err)
	return e.outlook
}

// Retrying repeats each failed request of a store for up to limit. It is for commands,
// which have no next round.
func Retrying(s objstore.Store, limit time.Duration, warnings io.Writer) objstore.Store {
	r := &retryingStore{limit: limit, warnings: warnings}
	r.Store = objstore.Intercept(s, func(ctx context.Context, _ objstore.Op, _ string, call func() error) error {
		return r.retry(ctx, call)
	})
	return r
}

type retryingStore struct {
	objstore.Store
	limit     time.Duration
	warnings  io.Writer
	succeeded atomic.Bool

	mu sync.Mutex
	// +checklocks:mu
	warned time.Time
}

// limitFor returns for how long an error is retried.
func (r *retryingStore) limitFor(err error) time.Duration {
	outlook := OutlookOf(err)
	switch {
	case outlook == Passing, outlook != Lasting && r.succeeded.Load():
		return r.limit
	case outlook == Doubtful:
		return min(r.limit, retryFirstContact)
	}
	return 0
}

func (r *retryingStore) retry(ctx context.Context, call func() error) error {
	began, delays := time.Now(), clock.Backoff{First: retryFirstPause, Max: retryMaxPause}
	for {
		err := call()
		if err == nil {
			r.succeeded.Store(true)
			return nil
		}
		limit := r.limitFor(err)
		if limit == 0 {
			return err
		}
		left := limit - time.Since(began)
		if left <= 0 {
			return fmt.Errorf("%w (tried for %v)", err, time.Since(began).Round(time.Second))
		}
		r.warn(err, left)
		if !clock.Sleep(ctx, min(jittered(delays.Next()), left)) {
			return fmt.Errorf("%w (last attempt: %v)", context.Cause(ctx), err)
		}
	}
}

func (r *retryingStore) warn(err error, left time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.warned) >= retryWarningInterval {
		r.warned = time.Now()
		fmt.Fprintf(r.warnings, "warning: trying again for up to %v: %v\n", left.Round(time.Second), err)
	}
}

func (r *retryingStore) Get(ctx context.Context, key string, at, sizeBytes int64) (io.ReadCloser, error) {
	body, err := r.Store.Get(ctx, key, at, sizeBytes)
	if err != nil {
		return nil, err
	}
	return retryingBody{body, ctx, r}, nil
}

// retryingBody relies on a download going on from its position when it is read after an error.
// Each read that makes progress has the whole time again.
type retryingBody struct {
	io.ReadCloser
	ctx   context.Context
	store *retryingStore
}

func (b retryingBody) Read(p []byte) (n int, err error) {
	err = b.store.retry(b.ctx, func() (err error) {
		n, err = b.ReadCloser.Read(p)
		return err
	})
	return n, err
}
