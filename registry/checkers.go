package registry

import (
	"context"
	"sync"
	"time"
	"weak"

	"kaas/internal/budget"
	"kaas/registry/format"
	"kaas/registry/state"
)

const (
	// failureTime is how long a schema that cannot be compiled is not tried again. A missing reference
	// may be imported meanwhile.
	failureTime = 10 * time.Second
	// maxCheckerBytes bounds the checkers in a large share.
	maxCheckerBytes = 512 << 20
)

// checkers bounds the memory of the record checkers. Each hangs on its state.Schema, so that Produce
// finds it without a lock. They can always have limitBytes, and borrow what the share has free. Beyond
// that the oldest are dropped, and compiled again when a record needs them.
type checkers struct {
	share      *budget.Share
	limitBytes int64

	mu sync.Mutex
	// +checklocks:mu
	kept []keptChecker
	// +checklocks:mu
	bytes int64
}

type keptChecker struct {
	// schema is weak, so that a deleted one is freed.
	schema weak.Pointer[state.Schema]
	bytes  int64
}

// keep gives the schema its checker, unless another request was faster.
func (c *checkers) keep(schema *state.Schema, compiled *state.Compiled) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if compiled.Err != nil {
		schema.Compiled.Store(compiled)
		return
	}
	if before := schema.Compiled.Load(); before != nil && before.Err == nil {
		return
	}
	bytes := compiled.Bytes()
	c.trimTo(c.roomBytes() - bytes)
	c.kept = append(c.kept, keptChecker{weak.Make(schema), bytes})
	c.bytes = countCached(c.share, c.bytes, bytes, c.limitBytes)
	schema.Compiled.Store(compiled)
}

// roomBytes leaves a quarter of the share free, and at least half of it to other uses.
//
// +checklocks:c.mu
func (c *checkers) roomBytes() int64 {
	shareBytes, otherBytes := c.share.LimitBytes(), max(c.share.UsedBytes()-c.bytes, 0)
	return max(c.limitBytes, min(shareBytes/4*3-otherBytes, shareBytes/2, maxCheckerBytes))
}

// +checklocks:c.mu
func (c *checkers) trimTo(bytes int64) {
	for len(c.kept) > 0 && c.bytes > bytes {
		oldest := c.kept[0]
		c.kept = c.kept[1:]
		c.bytes = countCached(c.share, c.bytes, -oldest.bytes, c.limitBytes)
		c.share.CountEvictions(1)
		if evicted := oldest.schema.Value(); evicted != nil {
			evicted.Compiled.Store(nil)
		}
	}
}

// reclaim gives back the borrowed memory that others need.
func (c *checkers) reclaim() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.kept) > 0 {
		c.trimTo(max(c.roomBytes(), c.kept[len(c.kept)-1].bytes)) // as in keep, the newest always stays
	}
}

// CheckerRoomBytes is the size of the checkers that can be kept together at the moment.
func (s *Service) CheckerRoomBytes() int64 {
	s.checkers.mu.Lock()
	defer s.checkers.mu.Unlock()
	return s.checkers.roomBytes()
}

// Compile makes the checker for the records of a schema of the image, and keeps it in the schema. An
// error says only that this is not possible now.
func (s *Service) Compile(ctx context.Context, image *state.Image, schema *state.Schema) (*state.Compiled, error) {
	compiled := schema.UsableCompiled()
	if compiled != nil {
		return compiled, nil
	}
	w := s.newWorker(ctx)
	w.forProduce = true
	defer w.close()
	err := w.run(image, func() error {
		parsed, err := w.parseStored(schema)
		if isRetriable(err) {
			return err
		}
		if compiled = schema.UsableCompiled(); compiled != nil {
			return nil // Another request had the lane first.
		}
		var checker format.Checker
		if err == nil {
			checker, err = parsed.Checker()
		}
		compiled = &state.Compiled{Checker: checker, Err: err, RetryAt: time.Now().Add(failureTime)}
		s.checkers.keep(schema, compiled)
		return nil
	})
	return compiled, err
}
