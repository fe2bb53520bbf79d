package logstore

import (
	"bytes"
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
)

func following(c *Config) { c.MirrorFollowing = true }

// newCopy returns a partition that follows a source whose leader epoch is 9.
func (h *harness) newCopy(change ...func(*Config)) *Partition {
	h.t.Helper()
	p := h.partition("t", append(change, following)...)
	testutil.Must(h.t, p.Mirrored().Follow("source", [16]byte{9}, 9))
	return p
}

// placed returns a batch as a source has it.
func placed(offset int64, epoch int32, b []byte) []byte {
	v := batch.View(b)
	v.SetBaseOffset(offset)
	v.SetPartitionLeaderEpoch(epoch)
	return b
}

func endMarker(id int64, commit bool) []byte { return batch.EndTxnMarker(nil, id, 0, commit, 4, 1000) }

// copyIn appends one response of the source, and waits for its commit.
func copyIn(t testing.TB, p *Partition, batches ...[]byte) {
	t.Helper()
	testutil.Must(t, p.Mirrored().Append(p.LogEndOffset(), slices.Concat(batches...)))
	await(t, p, p.LogEndOffset())
}

// copiedBatches returns the batches of a log other than fillers.
func copiedBatches(t testing.TB, p *Partition) (all []byte) {
	t.Helper()
	for offset := p.LogStartOffset(); offset < p.HighWatermark(); {
		s, err := readAt(p, offset, 1<<20, true, ReadUncommitted)
		testutil.Must(t, err)
		for v, rest, err := batch.Next(content(t, &s)); err == nil; v, rest, err = batch.Next(rest) {
			if !v.IsFiller() {
				all = append(all, v...)
			}
			offset = v.LastOffset() + 1
		}
		s.Release()
	}
	return all
}

func expectEpochEnd(t *testing.T, p *Partition, asked, epoch int32, end int64) {
	t.Helper()
	if gotEpoch, gotEnd := p.Epochs().EndOffset(asked); gotEpoch != epoch || gotEnd != end {
		t.Errorf("epoch %d: got epoch %d with end %d, want %d with end %d", asked, gotEpoch, gotEnd, epoch, end)
	}
}

func TestCopyKeepsBytesAndOffsets(t *testing.T) {
	t.Parallel()
	h := start(t)
	strict := func(c *Config) {
		c.MaxMessageBytes, c.SegmentBytes, c.TimestampAfterMaxMs = 100, 1000, 0
		c.LogAppendTime, c.CleanupCompact = true, true
	}
	p := h.newCopy(strict)
	source := [][]byte{
		placed(0, 2, records("a", "b")),
		placed(2, 2, stamped(math.MaxInt64/2, strings.Repeat("large", 1000))),
		placed(10, 2, produced(1, 0, 77, false, "after a gap")),
		placed(11, 2, produced(1, 0, 5, false, "out of sequence")),
		placed(12, 3, batch.AppendEmpty(nil, produced(2, 0, 0, false, "x", "y"))),
		placed(3*math.MaxInt32, 4, records("far")),
	}
	copyIn(t, p, source...)
	for _, reopen := range []func(){func() {}, h.crash, h.restart} {
		reopen()
		p = h.partition("t", strict)
		if !bytes.Equal(copiedBatches(t, p), slices.Concat(source...)) || p.LogEndOffset() != 3*math.MaxInt32+1 {
			t.Fatalf("the copy differs from its source; it ends at %d", p.LogEndOffset())
		}
	}
	if logs := h.logs.String(); strings.Contains(logs, "level=ERROR") || strings.Contains(logs, "level=WARN") {
		t.Errorf("a recovery has taken a gap for damage:\n%s", logs)
	}
}

func TestTimeLookupsPassOverGaps(t *testing.T) {
	t.Parallel()
	p := start(t).newCopy(func(c *Config) { c.IndexIntervalBytes = 1 })
	copyIn(t, p, placed(0, 0, stamped(1000, "a")), placed(50, 0, stamped(3000, "b")))
	for _, since := range []int64{1001, 2999, 3000} {
		found, ok, err := p.Reader().OffsetForTimestamp(context.Background(), since, ReadUncommitted)
		if !ok || err != nil || found.Offset != 50 {
			t.Errorf("since %d: %+v, %v, %v", since, found, ok, err)
		}
	}
	if found, ok, err := p.Reader().MaxTimestamp(context.Background(), ReadUncommitted); !ok || err != nil || found.Offset != 50 {
		t.Errorf("the largest timestamp: %+v, %v, %v", found, ok, err)
	}
}

func TestCopyIndexesAbortsOfOneResponse(t *testing.T) {
	t.Parallel()
	p := start(t).newCopy()
	copyIn(t, p,
		placed(0, 0, produced(1, 0, 0, true, "aborted")), placed(1, 0, endMarker(1, false)),
		placed(2, 0, produced(1, 0, 1, true, "committed")), placed(3, 0, endMarker(1, true)),
		placed(4, 0, produced(1, 0, 2, true, "aborted")), placed(5, 0, produced(2, 0, 0, true, "open")),
		placed(6, 0, endMarker(1, false)),
	)
	want := []AbortedTxn{
		{ProducerID: 1, FirstOffset: 0, LastOffset: 1, LastStableOffset: 2},
		{ProducerID: 1, FirstOffset: 4, LastOffset: 6, LastStableOffset: 5},
	}
	if got := abortedOf(t, p, 0, 7); !slices.Equal(got, want) || p.LastStableOffset() != 5 {
		t.Errorf("aborted %+v, want %+v; stable offset %d", got, want, p.LastStableOffset())
	}
}

func TestCopyKeepsOnlyGoodBatches(t *testing.T) {
	t.Parallel()
	second := func(change func([]byte) []byte) []byte { return change(placed(1, 0, records("second"))) }
	for name, c := range map[string]struct {
		bad  []byte
		want error
	}{
		"cut short":   {second(func(b []byte) []byte { return b[:len(b)-1] }), nil},
		"flipped bit": {second(func(b []byte) []byte { b[len(b)-2] ^= 1; return b }), ErrCorruptMessage},
		"format 1":    {second(func(b []byte) []byte { b[16] = 1; return b }), ErrUnsupportedMagic},
		"repeated":    {placed(0, 0, records("again", "second")), ErrCopyOverlaps},
		"negative":    {placed(-5, 0, records("second")), ErrCorruptMessage},
		"overflowing": {placed(math.MaxInt64, 0, records("second", "third")), ErrCorruptMessage},
		"last epoch":  {placed(1, math.MaxInt32, records("second")), ErrInvalidRecord},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := start(t).newCopy()
			err := p.Mirrored().Append(0, slices.Concat(placed(0, 0, records("first")), c.bad))
			if !errors.Is(err, c.want) || p.LogEndOffset() != 1 {
				t.Fatalf("got %v and the end %d, want %v and 1", err, p.LogEndOffset(), c.want)
			}
			await(t, p, 1)
			expect(t, p, "first")
		})
	}
}

// After a recovery has cut the log, the next batch must not be taken for one behind a gap.
func TestCopyRefusesBatchesForAnotherEnd(t *testing.T) {
	t.Parallel()
	p := start(t).newCopy()
	if err := p.Mirrored().Append(5, placed(7, 0, records("x"))); !errors.Is(err, partition.ErrEndMoved) || p.LogEndOffset() != 0 {
		t.Errorf("got %v and the end %d", err, p.LogEndOffset())
	}
}

func TestOnlyTheCopyWritesUntilThePromotion(t *testing.T) {
	t.Parallel()
	h := start(t)
	expectRefused := func(p *Partition) {
		t.Helper()
		epoch := p.LeaderEpoch()
		_, produce := p.AppendRecords(records("x"), AppendOptions{LeaderEpoch: epoch})
		_, marker := p.AppendRecords(endMarker(1, true), AppendOptions{Origin: OriginCoordinator, LeaderEpoch: epoch})
		_, deletion := p.DeleteRecords(-1)
		for _, err := range []error{produce, marker, deletion} {
			if !errors.Is(err, ErrMirrored) {
				t.Errorf("got %v", err)
			}
		}
	}
	expectRefused(h.partition("t", following))
	copyIn(t, h.newCopy(), placed(0, 1, records("a")))
	h.crash()
	p := h.partition("t") // removing the key promotes nothing
	expectRefused(p)

	testutil.Must(t, p.Mirrored().Promote())
	h.crash()
	p = h.partition("t", following) // an old manifest undoes no promotion
	_, err := p.AppendRecords(records("b"), AppendOptions{LeaderEpoch: p.LeaderEpoch()})
	testutil.Must(t, err)
	for _, err := range []error{
		p.Mirrored().Append(2, placed(2, 1, records("late"))), p.Mirrored().FollowStart(1), p.Mirrored().SkipTo(9), p.Mirrored().Follow("other", topicID, 0),
	} {
		if !errors.Is(err, partition.ErrNotFollowing) {
			t.Errorf("a promoted partition: %v", err)
		}
	}
	await(t, p, 2)
	expect(t, p, "a", "b")
}

func TestPartitionWithRecordsBecomesNoCopy(t *testing.T) {
	t.Parallel()
	h := start(t)
	put(t, h.partition("t"), records("own"))
	if err := h.partition("t", following).Mirrored().Follow("source", topicID, 0); !errors.Is(err, ErrHasRecords) {
		t.Fatalf("got %v", err)
	}
	put(t, h.partition("t"), records("own again"))
}

func TestServingEpochStaysOutOfTheTable(t *testing.T) {
	t.Parallel()
	h := start(t)
	h.partition("t", following).Epochs().Raise(7) // as in a cluster, before the copy begins
	p := h.newCopy()
	if p.Mirrored().RecordEpoch() != -1 || p.LeaderEpoch() <= 9 {
		t.Fatalf("a new copy has the epochs %d and %d", p.Mirrored().RecordEpoch(), p.LeaderEpoch())
	}
	copyIn(t, p, placed(0, 3, records("a")), placed(1, 5, records("b")))
	p.Epochs().Raise(p.LeaderEpoch() + 1)
	expectEpochEnd(t, p, 3, 3, 1)
	expectEpochEnd(t, p, 4, 3, 1)
	expectEpochEnd(t, p, 9, 5, 2)
	expectEpochEnd(t, p, p.LeaderEpoch()+1, -1, -1)

	high := p.LeaderEpoch() + 5 // as of a source that is a restored kaas
	copyIn(t, p, placed(2, high, records("c")))
	h.crash()
	p = h.partition("t")
	serving := p.LeaderEpoch()
	if p.Mirrored().RecordEpoch() != high || serving <= high {
		t.Fatalf("after the source's epoch %d, the copy has %d and serves %d", high, p.Mirrored().RecordEpoch(), serving)
	}

	testutil.Must(t, p.Mirrored().Promote())
	_, err := p.AppendRecords(records("own"), AppendOptions{LeaderEpoch: p.LeaderEpoch()})
	testutil.Must(t, err)
	if p.LeaderEpoch() <= serving || p.Mirrored().RecordEpoch() != p.LeaderEpoch() {
		t.Errorf("the promotion has raised the epoch from %d to %d", serving, p.LeaderEpoch())
	}
	expectEpochEnd(t, p, high, high, 3) // so a consumer that has read further goes back to 3
	expectEpochEnd(t, p, serving, high, 3)
}

func TestPromotionAbortsOpenTransactions(t *testing.T) {
	t.Parallel()
	p := start(t).newCopy()
	copyIn(t, p,
		placed(0, 0, produced(1, 0, 0, true, "done")), placed(1, 0, endMarker(1, true)),
		placed(2, 0, produced(1, 0, 1, true, "torn")), placed(3, 0, produced(2, 0, 0, false, "plain")),
	)
	testutil.Must(t, errors.Join(p.Mirrored().Promote(), p.Mirrored().Promote()))
	m, aborted := p.Mirror().File, abortedOf(t, p, 0, 5)
	if m.PromotedAt != 4 || !slices.Equal(m.Aborted, []checkpoint.OpenTransaction{{ProducerID: 1, FirstOffset: 2}}) {
		t.Errorf("the file has %+v", m)
	}
	if p.LastStableOffset() != 5 || len(aborted) != 1 || aborted[0].FirstOffset != 2 {
		t.Errorf("the stable offset is %d, and aborted are %+v", p.LastStableOffset(), aborted)
	}
	retry, err := p.AppendRecords(produced(2, 0, 0, false, "plain"), AppendOptions{LeaderEpoch: p.LeaderEpoch()})
	if err != nil || !retry.Duplicate || retry.BaseOffset != 3 {
		t.Errorf("the retry of a producer that has come over: %+v, %v", retry, err)
	}
}

func TestRetentionWaitsForThePromotion(t *testing.T) {
	t.Parallel()
	h := start(t)
	p := h.newCopy(func(c *Config) { c.RetentionMs, c.SegmentBytes = 1, 100 })
	copyIn(t, p, placed(0, 0, records("a", "b", "c")), placed(3, 0, records("d")))
	h.s.ApplyRetention()
	testutil.Must(t, p.Mirrored().FollowStart(1))
	h.s.ApplyRetention()
	expect(t, p, "b", "c", "d")
	testutil.Must(t, p.Mirrored().Promote())
	h.s.ApplyRetention()
	expect(t, p)
}

func TestSkipForgetsOpenTransactions(t *testing.T) {
	t.Parallel()
	h := start(t)
	p := h.newCopy()
	testutil.Must(t, errors.Join(p.Mirrored().SkipTo(10), p.Mirrored().FillSkipped())) // the source was trimmed before the copy began
	copyIn(t, p, placed(10, 1, produced(1, 0, 0, true, "its marker is skipped")))
	testutil.Must(t, errors.Join(p.Mirrored().SkipTo(20), p.Mirrored().SkipTo(20), p.Mirrored().SkipTo(21)))
	h.crash()
	p = h.partition("t")
	copyIn(t, p, placed(19, 2, records("deleted", "deleted", "kept"))) // the start lies inside it
	testutil.Must(t, p.Mirrored().FollowStart(21))
	expect(t, p, "kept")
	if m := p.Mirror().File; m.SkippedOffsets != 10 || p.LastStableOffset() != 22 {
		t.Errorf("%d offsets are skipped, and the stable offset is %d", m.SkippedOffsets, p.LastStableOffset())
	}
}

func TestStoppedCopyStaysAsItIs(t *testing.T) {
	t.Parallel()
	h := start(t)
	p := h.newCopy()
	copyIn(t, p, placed(0, 0, records("a")))
	testutil.Must(t, p.Mirrored().StopFollowing("diverged"))
	h.crash()
	p = h.partition("t")
	for _, err := range []error{p.Mirrored().Append(1, placed(1, 0, records("b"))), p.Mirrored().FollowStart(1), p.Mirrored().SkipTo(5)} {
		if !errors.Is(err, partition.ErrNotFollowing) {
			t.Errorf("got %v", err)
		}
	}
	expect(t, p, "a")
}

// A power failure can lose a page or a whole segment, and keep what was written after it.
func TestCopyNeverGoesOnBehindLostRecords(t *testing.T) {
	t.Parallel()
	source := func(from int64) (batches []byte) {
		for offset := from; offset < 6; offset++ {
			batches = append(batches, placed(offset, 0, records("x"))...)
		}
		return batches
	}
	batchBytes := len(records("x"))
	for name, c := range map[string]struct {
		segmentBytes int
		synced       bool
		lose         func(dir string) error
	}{
		"page": {1 << 20, false, func(dir string) error {
			torn := source(0)
			clear(torn[2*batchBytes : 3*batchBytes])
			return os.WriteFile(layout.SegmentFile(dir, 0, layout.LogSuffix), torn, 0o644)
		}},
		"segment": {1 << 20, false, func(dir string) error {
			return errors.Join(
				os.Truncate(layout.SegmentFile(dir, 0, layout.LogSuffix), int64(2*batchBytes)),
				os.WriteFile(layout.SegmentFile(dir, 4, layout.LogSuffix), source(4), 0o644),
			)
		}},
		"synced segment": {2 * batchBytes, true, func(dir string) error {
			return os.Remove(layout.SegmentFile(dir, 2, layout.LogSuffix))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := start(t)
			p := h.newCopy(func(config *Config) { config.SegmentBytes = int32(c.segmentBytes) })
			copyIn(t, p, source(0))
			if c.synced {
				h.stop()
			} else {
				h.kill()
			}
			testutil.Must(t, c.lose(p.Path()))
			h.open()
			p = h.partition("t")
			if c.synced {
				if why := p.Mirror().File.Stopped; !strings.Contains(why, "lost the offsets 2 to 3") {
					t.Errorf("stopped: %q", why)
				}
				expect(t, p, "x", "x", "x", "x")
				return
			}
			copyIn(t, p, source(p.LogEndOffset()))
			if !bytes.Equal(copiedBatches(t, p), source(0)) {
				t.Errorf("the copy has %d records", len(values(t, p, 0, ReadUncommitted)))
			}
		})
	}
}

func TestCleanerRunsOnACopy(t *testing.T) {
	t.Parallel()
	h := start(t, func(o *Options) { o.Cleaner = byHand })
	p := h.newCopy(func(c *Config) { c.CleanupCompact, c.SegmentBytes = true, 200 })
	for i, value := range []string{"old", "old", "old", "new", "active"} {
		var b batch.Builder
		b.Append(1000, []byte{value[0] / 'b'}, []byte(value+strings.Repeat(" ", 100)))
		copyIn(t, p, placed(int64(i*5), 1, build(&b)))
	}
	compactNow(t, p)
	if got := strings.Fields(strings.Join(values(t, p, 0, ReadUncommitted), "")); !slices.Equal(got, []string{"new", "active"}) {
		t.Errorf("the copy holds %q", got)
	}
}

func TestCopyTravels(t *testing.T) {
	t.Parallel()
	volume := memoryVolume(t)
	a, b, c := incarnation(t, volume, "/v/a"), incarnation(t, volume, "/v/b"), incarnation(t, volume, "/v/c")
	p := a.newCopy()
	goOn := func(next *Partition, epoch int32) {
		t.Helper()
		p = next
		copyIn(t, p, placed(p.LogEndOffset(), 3, records("x")))
		if !p.ReadOnly() || p.Mirrored().RecordEpoch() != 3 || p.LeaderEpoch() != epoch {
			t.Fatalf("read-only: %v, epochs %d and %d, want 3 and %d", p.ReadOnly(), p.Mirrored().RecordEpoch(), p.LeaderEpoch(), epoch)
		}
	}
	epoch := p.LeaderEpoch()
	goOn(p, epoch)
	a.release(b, epoch+1)
	goOn(b.adopt(epoch+1), epoch+1)
	b.kill()
	taken, _ := c.takeOver(b.dir(), epoch+2)
	goOn(taken, epoch+2)
	expect(t, p, "x", "x", "x")

	h := start(t, func(o *Options) { o.Dirs, o.FS = []string{"/one", "/two"}, memoryVolume(t) })
	p = h.newCopy()
	epoch = p.LeaderEpoch()
	for _, dir := range []string{"/one", "/two", "/one"} {
		moveTo(t, p, dir)
		goOn(p, epoch)
	}
}

func TestDamagedMirrorFileKeepsThePartitionOffline(t *testing.T) {
	t.Parallel()
	h := start(t)
	name := filepath.Join(h.newCopy().Path(), checkpoint.MirrorName)
	h.stop()
	intact, err := os.ReadFile(name)
	testutil.Must(t, err)
	testutil.Must(t, os.WriteFile(name, bytes.Replace(intact, []byte("following"), []byte("promoted"), 1), 0o644))
	h.open()
	if _, err := h.s.Ensure("t", topicID, 0, DefaultConfig()); err == nil || !strings.Contains(err.Error(), name) {
		t.Errorf("got %v", err)
	}
}
