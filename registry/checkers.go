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

// failureTime is how long a schema that cannot be compiled is not tried again. A missing reference
// may be imported meanwhile.
const failureTime = 10 * time.Second

// checkers bounds the memory of the record checkers. Each hangs on its state.Schema, so that Produce
// finds it without a lock. When they exceed limitBytes, the oldest are dropped, and compiled again
// when a record needs them.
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
	bytes := entryBytes + compiled.Checker.Bytes()
	for len(c.kept) > 0 && c.bytes+bytes > c.limitBytes {
		oldest := c.kept[0]
		c.kept = c.kept[1:]
		c.bytes -= oldest.bytes
		c.share.Release(oldest.bytes)
		c.share.CountEvictions(1)
		if evicted := oldest.schema.Value(); evicted != nil {
			evicted.Compiled.Store(nil)
		}
	}
	c.kept = append(c.kept, keptChecker{weak.Make(schema), bytes})
	c.bytes += bytes
	c.share.Take(bytes)
	schema.Compiled.Store(compiled)
}

// Compile makes the checker for the records of a schema of the image, and keeps it in the schema. An
// error says only that this is not possible now.
func (s *Service) Compile(ctx context.Context, image *state.Image, schema *state.Schema) (*state.Compiled, error) {
	w := s.newWorker(ctx)
	w.forProduce = true
	defer w.close()
	var compiled *state.Compiled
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
