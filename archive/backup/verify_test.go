package backup

import (
	"testing"

	"kaas/archive/bucket"
	"kaas/internal/testkit/testutil"
)

func TestVerifyFailsForAStalePartition(t *testing.T) {
	b := newFilledBucket(t)
	b.seal(bucket.SegmentSource{}, batches(0, 4))
	p := b.edit(0)
	p.StaleSinceMs, p.StaleReason = 1000, "damaged"
	testutil.Must(t, b.commit())
	fails(t, "has stale partitions")(Verify(t.Context(), b.options(RestoreOptions{})))
}
