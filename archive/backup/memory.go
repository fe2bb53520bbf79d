package backup

import (
	"context"
	"errors"
	"fmt"

	"kaas/archive/bucket"
	"kaas/internal/budget"
	"kaas/internal/bufpool"
	"kaas/internal/limits"
	"kaas/internal/text"
)

const (
	// uncountedReadBytes is the largest read that does not wait for memory. Most logs have no more
	// than this to add to a cut.
	uncountedReadBytes = 8 << 10
	// streamBytes is the size of a read that needs no whole batch.
	streamBytes = 64 << 10

	// crowdedExtents is how many extents in packs a segment may have even in a cut that is too
	// large. It bounds the requests that gathering them early costs.
	crowdedExtents = 30
)

var errBatchTooLarge = errors.New("the memory limit is too low to back up a batch")

// readMemory is what read buffers are taken from. The zero value has no limit.
type readMemory struct {
	from         *budget.Allowance
	largestBytes int64
}

func newReadMemory(b *budget.Budget, percent int64) readMemory {
	return readMemory{budget.NewAllowance(b.Archiver, percent), budget.LargestItemBytes(b)}
}

// fileBytes bounds a file that is read whole.
func (m readMemory) fileBytes() int {
	if m.from == nil {
		return limits.BackupFileBytes
	}
	return int(min(m.largestBytes, limits.BackupFileBytes))
}

// reserve makes a holding cover a buffer. The caller has dropped its previous buffer.
func (m readMemory) reserve(ctx context.Context, held *budget.Holding, sizeBytes int64) error {
	if m.from != nil && sizeBytes > m.largestBytes {
		return fmt.Errorf("%w of %s; raise it above %s. If no batch is that large, run kaas doctor",
			errBatchTooLarge, text.SizeUpToMiB(sizeBytes), text.SizeUpToMiB(sizeBytes*budget.LargestItemDivisor))
	}
	if sizeBytes <= uncountedReadBytes {
		return nil
	}
	return held.Wait(ctx, int64(bufpool.Capacity(int(sizeBytes))))
}

// readBuffer is a pooled buffer that counts as read memory.
type readBuffer struct {
	memory readMemory
	held   budget.Holding
	pooled *bufpool.Buf
	bytes  []byte
}

func (m readMemory) buffer() readBuffer { return readBuffer{memory: m, held: m.from.Hold()} }

// resize discards the content.
func (b *readBuffer) resize(ctx context.Context, sizeBytes int64) error {
	b.release()
	if err := b.memory.reserve(ctx, &b.held, sizeBytes); err != nil {
		return err
	}
	b.pooled = bufpool.Get(int(sizeBytes))
	b.bytes = b.pooled.B
	return nil
}

func (b *readBuffer) release() {
	if b.pooled != nil {
		b.pooled.Release()
	}
	b.pooled, b.bytes = nil, nil
	b.held.Release()
}

// weighCut counts the entries in the share. Each round adds an extent to every partition that is
// written to. If they have outgrown their room, it returns from how many extents in packs on a
// segment is gathered before its time, and otherwise 0.
func (t *term) weighCut() (crowdedFrom int) {
	var sizeBytes int64
	most := 0
	for _, p := range t.tracked {
		sizeBytes += p.entry.HeapBytes()
		if p.failure == nil {
			most = max(most, extentsInPacks(p.entry))
		}
	}
	t.cutMemory.Set(sizeBytes)
	if sizeBytes <= t.cutMemory.RoomBytes() {
		return 0
	}
	return max(most/2, crowdedExtents)
}

// extentsInPacks counts those of the active segment.
func extentsInPacks(e *bucket.Partition) int {
	active := e.Segments[len(e.Segments)-1]
	first := firstPack(active)
	if first < 0 {
		return 0
	}
	return len(active.Extents) - first
}

// mergeStart is firstPack for a cut that is too large, where frequent chunks would pile up in turn.
// It includes the chunks before the packs that are not much larger than what follows them. So a
// segment's extents, and the uploads of each byte, grow only with the logarithm of its size.
func mergeStart(s *bucket.Segment) int {
	first := firstPack(s)
	for first > 0 && s.Extents[first-1].SizeBytes < 2*extentBytes(s.Extents[first:]) {
		first--
	}
	return first
}
