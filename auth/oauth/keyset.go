package oauth

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"

	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/internal/parallel"
)

// jwksRefetchInterval is the shortest time between two reads of a key set that tokens with an
// unknown key id cause.
const jwksRefetchInterval = time.Second

// snapshot is the keys after one attempt to read them. Immutable.
type snapshot struct {
	keys []jose.JSONWebKey
	// skipped says which keys cannot be used, and why.
	skipped []string
	// begunAt is when the attempt began.
	begunAt time.Time
	// replaced is closed after the next attempt.
	replaced chan struct{}
}

// matching returns the keys that may have signed a token. One without a key id may be of any.
func (s *snapshot) matching(header jose.Header) (keys []jose.JSONWebKey) {
	for _, key := range s.keys {
		if (header.KeyID == "" || header.KeyID == key.KeyID) && (key.Algorithm == "" || key.Algorithm == header.Algorithm) {
			keys = append(keys, key)
		}
	}
	return keys
}

// keySet keeps the keys of a source up to date, on one goroutine. A failed read keeps the old ones.
type keySet struct {
	options Options
	source  *source
	current atomic.Pointer[snapshot]
	// wanted asks for an early read. It has capacity 1.
	wanted chan struct{}
	close  func()
}

func startKeySet(o Options) (*keySet, error) {
	source, err := newSource(o)
	if err != nil {
		return nil, err
	}
	k := &keySet{options: o, source: source, wanted: make(chan struct{}, 1)}
	k.current.Store(&snapshot{replaced: make(chan struct{})})
	var first time.Duration
	if source.client == nil {
		if err := k.read(context.Background()); err != nil {
			return nil, fmt.Errorf("sasl.oauthbearer.jwks.endpoint.url: %w", err)
		}
		first = o.Refresh
	}
	ctx, cancel := context.WithCancel(context.Background())
	k.close = cancel // it does not wait, because the read of a file cannot be interrupted
	go k.refresh(ctx, first)
	return k, nil
}

func (k *keySet) refresh(ctx context.Context, wait time.Duration) {
	failing := false
	backoff := clock.Backoff{First: k.options.Backoff, Max: k.options.MaxBackoff}
	for k.sleep(ctx, wait) {
		err := k.read(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil && !failing:
			k.options.Logger.Warn("cannot read the JSON Web Key Set; keeping the previous keys and retrying", "url", k.source.name, "error", err)
			backoff.Reset()
		case err == nil && failing:
			k.options.Logger.Info("the JSON Web Key Set can be read again", "url", k.source.name)
		}
		if wait, failing = k.options.Refresh, err != nil; failing {
			wait = backoff.Next()
		}
		wait = max(wait, minPause)
	}
}

// minPause keeps a refresh interval or a backoff of 0 from becoming a busy loop.
const minPause = 50 * time.Millisecond

// sleep waits for the next read, which a login may bring forward. It returns false when ctx ends.
func (k *keySet) sleep(ctx context.Context, wait time.Duration) bool {
	due := time.Now().Add(wait)
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return false
		case <-timer.C:
			return true
		case <-k.wanted:
			allowed := k.current.Load().begunAt.Add(jwksRefetchInterval)
			timer.Reset(min(time.Until(due), time.Until(allowed)))
		}
	}
}

func (k *keySet) read(ctx context.Context) error {
	previous := k.current.Load()
	next := &snapshot{keys: previous.keys, skipped: previous.skipped, begunAt: time.Now(), replaced: make(chan struct{})}
	text, err := k.source.read(ctx)
	if err == nil {
		var keys []jose.JSONWebKey
		var skipped []string
		if keys, skipped, err = parseKeys(text); err == nil {
			next.keys, next.skipped = keys, skipped
		}
	}
	if len(next.skipped) > 0 && !slices.Equal(next.skipped, previous.skipped) {
		k.options.Logger.Warn("keys of the JSON Web Key Set cannot be used; their tokens are refused", "url", k.source.name,
			"count", len(next.skipped), "keys", next.skipped[:min(len(next.skipped), 10)])
	}
	k.current.Store(next)
	close(previous.replaced)
	if err == nil && len(next.keys) == 0 {
		return errors.New("the key set has no public key for RSA (2048 bits or more), ECDSA or EdDSA signatures")
	}
	return err
}

// await returns when there is a key for the header, when a read that began after the call has
// ended, or after limits.JWKSWait.
func (k *keySet) await(ctx context.Context, header jose.Header) {
	askedAt := time.Now()
	ctx, cancel := context.WithTimeout(ctx, limits.JWKSWait)
	defer cancel()
	for s := k.current.Load(); len(s.matching(header)) == 0 && s.begunAt.Before(askedAt); s = k.current.Load() {
		parallel.Signal(k.wanted)
		select {
		case <-s.replaced:
		case <-ctx.Done():
			return
		}
	}
}
