package logstore

import (
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/checkpoint"
)

func expectEndsBehindGaps(t *testing.T, p *Partition, ends map[int32]int64) {
	t.Helper()
	for epoch, want := range ends {
		_, end := p.Epochs().EndOffset(epoch)
		if got, err := p.Mirrored().EndOfGap(end, false); got != want || err != nil {
			t.Errorf("epoch %d ends at %d (%v), want %d", epoch, got, err, want)
		}
	}
}

func TestEpochEndsBehindACopiedGap(t *testing.T) {
	t.Parallel()
	const far = 2 * math.MaxInt32 // several fillers, each in its own segment
	fill := func(p *Partition) {
		copyIn(t, p, placed(5, 1, records("a")), placed(20, 3, records("b")),
			placed(21, 4, records("c")), placed(far, 5, records("d")))
	}
	// The epochs 0 and 2 have no batch left.
	ends := map[int32]int64{-1: -1, 0: 5, 1: 20, 2: 20, 3: 21, 4: far, 5: far + 1, 9: far + 1}

	h := start(t)
	p := h.newCopy()
	fill(p)
	loseTable := func() {
		h.stop()
		testutil.Must(t, os.Remove(filepath.Join(p.Path(), checkpoint.EpochsName)))
		h.open()
	}
	promote := func() { testutil.Must(t, p.Mirrored().Promote()) }
	for _, step := range []func(){func() {}, h.crash, h.restart, loseTable, promote, h.crash, loseTable} {
		step()
		p = h.partition("t")
		expectEndsBehindGaps(t, p, ends)
	}

	volume := memoryVolume(t)
	owner, successor := incarnation(t, volume, "/v/a"), incarnation(t, volume, "/v/b")
	p = owner.newCopy()
	fill(p)
	owner.kill()
	p, _ = successor.takeOver(owner.dir(), p.LeaderEpoch()+1)
	expectEndsBehindGaps(t, p, ends)
}

// A consumer that has read further at the source must be told, also when the cleaner has joined a
// copied gap with one behind the promotion.
func TestCopiedGapEndsAtThePromotion(t *testing.T) {
	t.Parallel()
	h := start(t, func(o *Options) { o.Cleaner = byHand })
	p := h.newCopy(func(c *Config) { c.CleanupCompact, c.SegmentBytes = true, 200 })
	withKey := func(key string) []byte {
		var b batch.Builder
		b.Append(1000, []byte(key), []byte(strings.Repeat(" ", 100)))
		return build(&b)
	}
	copyIn(t, p, placed(0, 1, withKey("a")), placed(10, 2, withKey("b")), placed(20, 3, withKey("c")))
	testutil.Must(t, p.Mirrored().Promote())
	for _, key := range []string{"c", "c", "c", "active"} {
		_, err := p.AppendRecords(withKey(key), AppendOptions{LeaderEpoch: p.LeaderEpoch()})
		testutil.Must(t, err)
	}
	await(t, p, p.LogEndOffset())
	expectEndsBehindGaps(t, p, map[int32]int64{1: 10, 2: 20, 3: 21})
	compactNow(t, p)
	expectEndsBehindGaps(t, p, map[int32]int64{1: 10, 2: 21, 3: 21})
}
