package service

import (
	"container/list"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"sync"

	"kaas/internal/base/budget"
	"kaas/internal/base/limits"
	"kaas/internal/registry/check"
	"kaas/internal/registry/format"
	"kaas/internal/registry/state"
)

// worker is one request's permission to parse and compare schemas, which takes CPU time and memory.
type worker struct {
	*Service
	ctx   context.Context
	image *state.Image
	// entered is true while the request has a place in Service.workers.
	entered bool
}

// newWorker takes no place yet, since many requests need none. The caller calls leave.
func (s *Service) newWorker(ctx context.Context, image *state.Image) *worker {
	return &worker{Service: s, ctx: ctx, image: image}
}

func (w *worker) leave() {
	if w.entered {
		<-w.workers
		w.entered = false
	}
}

// step goes to the end of the queue, so that a request with many steps does not hold up the others.
func (w *worker) step() error {
	w.leave()
	err := enter(w.ctx, w.workers)
	w.entered = err == nil
	return err
}

func (w *worker) parse(t format.Type, text string, closure []state.Resolved, isNew bool) (format.Schema, error) {
	if err := w.step(); err != nil {
		return nil, err
	}
	in := format.Input{Text: text, New: isNew}
	bytes := int64(len(strings.TrimPrefix(text, "\ufeff")))
	for _, resolved := range closure {
		schema := resolved.Version.Schema
		if schema.Type != t {
			return nil, refuse(state.CodeInvalidSchema, "Invalid schema: it has the type %.60s, and its "+
				"reference %.200q has the type %.60s.", t, resolved.Name, schema.Type)
		}
		// check.Parse refuses what is above the limit, and needs no more texts for that.
		if bytes > limits.RegistrySchemaBytes {
			break
		}
		reference := format.Reference{Name: resolved.Name, Text: schema.Text()}
		in.References = append(in.References, reference)
		bytes += int64(len(reference.Text))
	}
	bytes = parsingBytes(t, bytes)
	w.memory.share.TakeWork(bytes)
	defer w.memory.share.ReleaseWork(bytes)
	parsed, err := check.Parse(t, in)
	if err != nil {
		return nil, invalid(err)
	}
	return parsed, nil
}

// invalid gives a code to an error of the package check.
func invalid(err error) error {
	if cause, ok := errors.AsType[*Error](err); ok && cause.Code >= state.CodeStorage {
		return cause
	}
	code := state.CodeInvalidSchema
	if errors.Is(err, check.ErrTooLarge) {
		code = state.CodeTooLarge
	}
	return &Error{Code: code, Message: fmt.Sprintf("Invalid schema: %.4000v", err), cause: err}
}

func isRetriable(err error) bool {
	cause, ok := errors.AsType[*Error](err)
	return ok && cause.Code >= state.CodeStorage
}

func hasCode(err error, code int) bool {
	cause, ok := errors.AsType[*Error](err)
	return ok && cause.Code == code
}

// parseStored goes through the cache. The worker has its place when it returns a schema.
func (w *worker) parseStored(s *state.Schema) (format.Schema, error) {
	closure, refusal := w.image.Closure(s.Context, s.References)
	if refusal != nil {
		return nil, refused(refusal)
	}
	key := s.Sum()
	for _, resolved := range closure {
		sum := resolved.Version.Schema.Sum()
		key = sha256.Sum256(append(key[:], sum[:]...))
	}
	if parsed := w.cache.get(key); parsed != nil {
		return parsed, w.step()
	}
	parsed, err := w.parse(s.Type, s.Text(), closure, false)
	if err != nil {
		return nil, err
	}
	w.cache.put(key, parsed)
	return parsed, nil
}

// keysOf gives an Avro schema with references the lookup key of its resolved form. Generated classes
// send that form, with the referenced types inside.
func (w *worker) keysOf(parsed format.Schema, t format.Type, references []state.Reference) (*state.Keys, error) {
	keys := &state.Keys{Identity: sha256.Sum256([]byte(parsed.Identity()))}
	if t == format.Avro && len(references) > 0 {
		// A schema whose resolved form is above the limits cannot be sent in that form either.
		if text, err := parsed.Formatted("resolved"); err == nil {
			resolved, err := w.parse(t, text, nil, false)
			if isRetriable(err) {
				return nil, err
			}
			if err == nil {
				parsed = resolved
			}
		}
	}
	keys.Lookup = sha256.Sum256([]byte(parsed.LookupKey()))
	return keys, nil
}

// storedKeys parses a schema only once in a broker's life. One that cannot be parsed equals no other.
func (w *worker) storedKeys(s *state.Schema) (*state.Keys, error) {
	if keys := s.Keys.Load(); keys != nil {
		return keys, nil
	}
	keys := &state.Keys{}
	parsed, err := w.parseStored(s)
	if err == nil {
		keys, err = w.keysOf(parsed, s.Type, s.References)
	}
	if isRetriable(err) {
		return nil, err
	}
	if err != nil {
		w.options.Logger.Warn("a stored schema cannot be parsed, so it is found only by its id or its exact text",
			"context", state.ContextName(s.Context), "id", s.ID, "error", err)
	}
	s.Keys.Store(keys)
	return keys, nil
}

// parsedCache keeps the stored schemas that were parsed last.
type parsedCache struct {
	share      *budget.Share
	limitBytes int64

	mu sync.Mutex
	// +checklocks:mu
	entries map[state.Sum]*list.Element
	// +checklocks:mu
	recent list.List
	// +checklocks:mu
	bytes int64
}

type cacheEntry struct {
	key    state.Sum
	parsed format.Schema
	bytes  int64
}

func newParsedCache(share *budget.Share, limitBytes int64) *parsedCache {
	return &parsedCache{share: share, limitBytes: limitBytes, entries: map[state.Sum]*list.Element{}}
}

func (c *parsedCache) get(key state.Sum) format.Schema {
	c.mu.Lock()
	defer c.mu.Unlock()
	element := c.entries[key]
	if element == nil {
		return nil
	}
	c.recent.MoveToFront(element)
	return element.Value.(cacheEntry).parsed
}

func (c *parsedCache) put(key state.Sum, parsed format.Schema) {
	entry := cacheEntry{key, parsed, parsed.Bytes() + 256}
	c.mu.Lock()
	defer c.mu.Unlock()
	if entry.bytes > c.limitBytes || c.entries[key] != nil {
		return
	}
	for c.bytes+entry.bytes > c.limitBytes {
		oldest := c.recent.Remove(c.recent.Back()).(cacheEntry)
		delete(c.entries, oldest.key)
		c.bytes -= oldest.bytes
		c.share.Release(oldest.bytes)
		c.share.CountEvictions(1)
	}
	c.entries[key] = c.recent.PushFront(entry)
	c.bytes += entry.bytes
	c.share.Take(entry.bytes)
}
