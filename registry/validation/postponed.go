package validation

import (
	"context"
	"slices"
	"time"

	"kaas/registry/framing"
	"kaas/registry/state"
)

// A pass over a batch cannot wait for a compilation, because it holds a decoder. A new pass for each
// schema would decompress the batch as often, and the checkers of one batch need not fit into memory
// together. So the records are judged by schema:
//
//  1. The first pass judges all that has a checker. It postpones each other schema id, with all keys
//     or values that have this id from there on.
//  2. Await compiles as many of those schemas as the registry can keep. Their ids are then due.
//  3. The next pass judges only what is due. Steps 2 and 3 repeat until nothing is postponed.
//
// A due id is postponed again if other requests have evicted its checker. The check holds on to the
// first checker of each pass, so that every pass makes progress.

// postponed is a schema id whose keys or values have no verdict yet.
type postponed struct {
	postponedKey
	schema *state.Schema
	// from is the index of the first such record.
	from  int32
	isDue bool
}

type postponedKey struct {
	id    framing.SchemaID
	isKey bool
}

// backlog has the postponed ids of a batch. Its zero value is that of a first pass.
type backlog struct {
	byID map[postponedKey]*postponed
	// queue has those that are not due, in the order of their first records.
	queue       []*postponed
	isLaterPass bool
	heldSchema  *state.Schema
	heldChecker *state.Compiled
}

// skips reports whether another pass judges this key or value.
func (b *backlog) skips(index int32, key postponedKey) bool {
	if p := b.byID[key]; p != nil {
		return !p.isDue || index < p.from
	}
	return b.isLaterPass
}

func (b *backlog) add(index int32, key postponedKey, schema *state.Schema) {
	if b.byID == nil {
		b.byID = map[postponedKey]*postponed{}
	}
	p := &postponed{postponedKey: key, schema: schema, from: index}
	b.byID[key] = p
	b.queue = append(b.queue, p)
}

// checkerOf returns nil if the schema has yet to be compiled.
func (b *backlog) checkerOf(schema *state.Schema) *state.Compiled {
	if schema == b.heldSchema {
		return b.heldChecker
	}
	return schema.UsableCompiled()
}

// compileNext prepares the next pass.
func (c *check) compileNext() error {
	b, service := &c.backlog, c.validator.service
	b.isLaterPass, b.heldSchema, b.heldChecker = true, nil, nil
	clear(b.byID)
	for _, p := range b.queue {
		b.byID[p.postponedKey] = p
	}
	// The other half is for concurrent requests.
	leftBytes, due := service.CheckerRoomBytes()/2, 0
	for ; due < len(b.queue) && leftBytes >= 0; due++ {
		p := b.queue[due]
		compiled, err := c.compile(p.schema)
		if err != nil {
			return err
		}
		if due == 0 {
			b.heldSchema, b.heldChecker = p.schema, compiled
		}
		p.isDue = true
		leftBytes -= compiled.Bytes()
	}
	b.queue = slices.Delete(b.queue, 0, due)
	return nil
}

// compile moves the request's deadline for its first batch. A batch whose checkers cannot all be kept
// would otherwise time out at each retry.
func (c *check) compile(schema *state.Schema) (*state.Compiled, error) {
	ctx, cancel := context.WithDeadline(context.Background(), c.deadline)
	defer cancel()
	start := time.Now()
	compiled, err := c.validator.service.Compile(ctx, c.image, schema)
	if err == nil && c.isFirstToWait {
		c.deadline = c.deadline.Add(time.Since(start))
	}
	return compiled, err
}
