package recovery

import (
	"kaas/internal/base/partdir"
)

// RepairAdvice is the remedy for damaged records. Replacing or truncating the file would lose intact ones.
const RepairAdvice = partdir.RepairAdvice

// EmptyBatch is the batch of a placeholder for the lost offsets [from, to), for a repair within a segment.
func EmptyBatch(from, to int64, leaderEpoch int32) []byte { return emptyBatch(from, to, leaderEpoch) }
