package compaction

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"log/slog"
	"slices"
	"testing"
	"time"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/segment"
)

// countingHash counts the keys that are hashed.
type countingHash struct {
	hash.Hash
	sums int
}

func (h *countingHash) Sum(b []byte) []byte {
	h.sums++
	return h.Hash.Sum(b)
}

// keyBatch is a batch with one record for each key.
type keyBatch struct {
	baseOffset int64
	keys       []string
}

// compactBatches runs a round whose dirty part begins at from. It returns what is left as key@offset.
func compactBatches(t *testing.T, batches []keyBatch, from, mapBytes int64) (left []string, hashed int) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fsys := vfs.NewMem()
	check(fsys.MkdirAll("/d"))
	g := segment.New(segment.NewEnv(fsys, slog.New(slog.DiscardHandler), time.Now, new(segment.LookupCounters)), "/d", 0)
	var log []byte
	for _, one := range batches {
		b := batch.Builder{BaseOffset: one.baseOffset}
		for _, key := range one.keys {
			b.Append(1000, []byte(key), []byte("value"))
		}
		var err error
		log, err = b.Build(log)
		check(err)
		g.EndOffset.Store(one.baseOffset + int64(len(one.keys)))
	}
	g.SizeBytes.Store(int64(len(log)))
	in, err := fsys.OpenFile(g.Path(layout.LogSuffix), vfs.Create)
	check(err)
	_, err = in.WriteAt(log, 0)
	check(err)
	out, err := fsys.OpenFile("/d/out", vfs.Create)
	check(err)

	counter := &countingHash{Hash: sha256.New()}
	r := cleaner{loadFactor: 0.9, mapBytes: mapBytes, bufferBytes: 64 << 10, scanner: keyScanner{hash: counter}}
	_, err = r.buildMap(t.Context(), []*segment.Segment{g}, from, 0)
	check(err)
	o := output{Cleaned: segment.Cleaned{File: out}, builder: index.NewBuilder(0, 4096)}
	check(r.clean(t.Context(), []*segment.Segment{g}, &o))

	rest := make([]byte, o.SizeBytes)
	_, err = out.ReadAt(rest, 0)
	check(err)
	for len(rest) > 0 {
		var v batch.View
		v, rest, err = batch.Next(rest)
		check(err)
		records, err := v.Records(1 << 20)
		check(err)
		for records.Next() {
			left = append(left, fmt.Sprintf("%s@%d", records.Record().Key, records.Record().Offset))
		}
		check(records.Err())
		records.Close()
	}
	return left, counter.sums
}

func TestDirtyKeysAreHashedOnce(t *testing.T) {
	t.Parallel()
	const records, keys = 5_000, 150
	random := testutil.Rand(t)
	var batches []keyBatch
	var all []string
	for len(all) < records {
		one := keyBatch{baseOffset: int64(len(all))}
		for range min(1+random.IntN(150), records-len(all)) {
			one.keys = append(one.keys, fmt.Sprint("key-", random.IntN(keys)))
		}
		batches, all = append(batches, one), append(all, one.keys...)
	}
	for name, c := range map[string]struct {
		from, mapBytes int64
		mostHashed     int
	}{
		"all dirty":              {0, 1 << 20, records},
		"partly clean":           {records - 200, 1 << 20, records + 150},
		"more offsets than bits": {0, 2 * keys * SlotBytes, 2 * records},
	} {
		var want []string
		for offset, key := range all {
			if !slices.Contains(all[max(int64(offset)+1, c.from):], key) {
				want = append(want, fmt.Sprintf("%s@%d", key, offset))
			}
		}
		left, hashed := compactBatches(t, batches, c.from, c.mapBytes)
		if !slices.Equal(left, want) {
			t.Errorf("%s: left %v, want %v", name, left, want)
		}
		if hashed > c.mostHashed {
			t.Errorf("%s: %d keys were hashed, want at most %d", name, hashed, c.mostHashed)
		}
	}
}

func TestDamagedBaseOffsetLosesNoKey(t *testing.T) {
	t.Parallel()
	left, _ := compactBatches(t, []keyBatch{{0, []string{"a"}}, {0, []string{"b"}}, {2, []string{"a"}}}, 0, 1<<20)
	if want := []string{"b@0", "a@2"}; !slices.Equal(left, want) {
		t.Errorf("left %v, want %v", left, want)
	}
}
