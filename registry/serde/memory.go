package serde

import (
	"log/slog"

	shares "kaas/internal/budget"
	"kaas/internal/limits"
)

const (
	// keptSchemas stay beyond the cache's room, up to keptSchemas times that room. Otherwise the codecs
	// and checkers of large schemas for keys and for values would evict each other at each record.
	keptSchemas = 4
	// compiledPerByte is the memory that compiling may take for a byte of a schema's text.
	compiledPerByte = 128
)

// ceilings lower the fixed bounds in a broker with little memory. 0 lowers nothing.
type ceilings struct {
	textBytes int
	decoded   budget
}

func (c ceilings) budgetFor(payload []byte) budget {
	if c.decoded == 0 {
		return budgetFor(payload)
	}
	return min(budgetFor(payload), c.decoded)
}

// RunInBroker makes the registry keep within a broker's memory. Call it before the registry is used.
func (r *Registry) RunInBroker(memory *shares.Budget, logger *slog.Logger) {
	largestBytes := shares.LargestItemBytes(memory)
	r.ceilings = ceilings{textBytes: int(largestBytes / compiledPerByte), decoded: budget(largestBytes / 3)}
	r.share, r.logger = memory.Console, logger
	r.mu.Lock()
	defer r.mu.Unlock()
	r.held = shares.NewAllowance(memory.Console, shares.Schemas).Hold()
}

// +checklocks:r.mu
func (r *Registry) hasRoomFor(sizeBytes int) bool {
	roomBytes := r.held.RoomBytes()
	if len(r.byID) <= keptSchemas {
		roomBytes *= keptSchemas
	}
	return r.held.Bytes()+int64(sizeBytes) <= min(roomBytes, limits.RegistryCacheBytes)
}
