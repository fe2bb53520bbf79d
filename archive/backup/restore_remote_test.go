package backup

import (
	"slices"
	"strings"
	"testing"

	"kaas/archive/bucket"
	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/producer"
	"kaas/logstore/remotelog"
)

// tiered makes segment objects of all but the last of these segments, as an archiver would.
func (b *filledBucket) tiered(withoutSnapshot int, segments ...[]byte) (objects []bucket.ObjectID) {
	states, last := producer.New(), len(segments)-1
	for i, content := range segments[:last] {
		source := bucket.SegmentSource{Base: batch.View(content).BaseOffset()}
		eachHeader(content, func(v batch.View) {
			var m producer.Marker
			if v = v[:batchSize(v)]; v.IsControl() {
				var err error
				m, err = producer.ParseMarker(v)
				testutil.Must(b.t, err)
				if a, ok := states.AbortedBy(v, m); ok {
					source.Aborted = append(source.Aborted, a)
				}
			}
			if v.HasProducerID() {
				states.Apply(v, m, producer.Position{Offset: v.BaseOffset(), Base: source.Base}, 1)
			}
		})
		if i != withoutSnapshot {
			source.Snapshot = states.Encode()
		}
		objects = append(objects, b.seal(source, content))
	}
	b.pack(1, batch.View(segments[last]).BaseOffset(), segments[last])
	b.edit(0).Tiered = true
	testutil.Must(b.t, b.commit())
	return objects
}

func TestTieredSegmentsStayInTheBucket(t *testing.T) {
	plain := [][]byte{batches(0, 2), batches(2, 4), batches(4, 6), batches(6, 8)}
	// Producer 1 aborts within the first segment. Producer 2 is open from 3 to 5, and producer 3 from 4 on.
	crossing := [][]byte{
		slices.Concat(transactional(0, 1), endMarker(1, 1, false)), slices.Concat(batches(2, 3), transactional(3, 2)),
		slices.Concat(transactional(4, 3), endMarker(5, 2, false)), batches(6, 8), batches(8, 10),
	}
	for name, c := range map[string]struct {
		segments           [][]byte
		withoutSnapshot    int
		localStart, stable int64
		aborted            [][2]int64 // producer id and first offset
	}{
		"no transactions":         {plain, -1, 6, 8, nil},
		"a snapshot is missing":   {plain, 2, 4, 8, nil},
		"transactions cross over": {crossing, -1, 4, 4, [][2]int64{{1, 0}, {2, 3}}},
		"and a snapshot":          {crossing, 1, 2, 4, [][2]int64{{1, 0}, {2, 3}}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFilledBucket(t)
			b.tiered(c.withoutSnapshot, c.segments...)
			b.restores(b.options(RestoreOptions{Copy: true}), b.want)
			o, localBytes := b.options(RestoreOptions{}), int64(0)
			for _, g := range b.cut.Partitions[0].Segments {
				if g.Base < c.localStart {
					delete(b.want, wantedName(b.cut.Partitions[0], g.Base))
				} else {
					localBytes += g.SizeBytes
				}
			}
			if s := b.restores(o, b.want); s.CopiedBytes != localBytes || !strings.Contains(o.Progress.(*lockedText).String(), "stay in the bucket") {
				t.Errorf("downloaded %d bytes, want %d; said %s", s.CopiedBytes, localBytes, o.Progress)
			}
			p := openRestored(t, o.LogDirs[0]).Get("t", 0)
			if p.LogStartOffset() != 0 || p.Tier.Tiers().LocalStartOffset != c.localStart || p.LastStableOffset() != c.stable || p.Remote().Lost() != nil {
				t.Errorf("the log starts at %d, is stable up to %d and has %+v, %v", p.LogStartOffset(), p.LastStableOffset(), p.Tier.Tiers(), p.Remote().Lost())
			}
			all, err := p.Reader().Aborted(nil, 0, p.LogEndOffset(), nil)
			testutil.Must(t, err)
			if !slices.EqualFunc(all, c.aborted, func(a index.AbortedTxn, want [2]int64) bool { return [2]int64{a.ProducerID, a.FirstOffset} == want }) {
				t.Errorf("aborted are %+v", all)
			}
			if _, copies, err := remotelog.ReadAll(vfs.OS, p.Dir().Path+"/t-0"); err != nil || len(copies.Snapshot) == 0 || len(copies.Epochs) == 0 {
				t.Errorf("kaas-remote has the copies %+v, %v", copies, err)
			}
		})
	}
}

func TestRequestsOfARestoreDoNotGrowWithTieredSegments(t *testing.T) {
	var requests []int
	for _, count := range []int64{3, 30} {
		b, segments := newFilledBucket(t), [][]byte{}
		for i := range count {
			segments = append(segments, batches(i, i+1))
		}
		b.tiered(-1, segments...)
		o := b.options(RestoreOptions{})
		store, log := logged(b.store)
		o.Bucket = store
		_, err := Restore(t.Context(), o)
		testutil.Must(t, err)
		requests = append(requests, strings.Count(log.String(), "\n"))
	}
	if requests[0] != requests[1] {
		t.Errorf("the restores took %v requests", requests)
	}
}

func TestMissingObjectBeforeTheLocalSegmentsIsNamed(t *testing.T) {
	b := newFilledBucket(t)
	objects := b.tiered(-1, batches(0, 2), batches(2, 4), batches(4, 6))
	b.change(objects[1], func([]byte) []byte { return nil })
	fails(t, "t-0, segment of offsets 2 to 3")(Restore(t.Context(), b.options(RestoreOptions{})))
}

func TestMissingObjectThatWouldStayInTheBucketIsNamed(t *testing.T) {
	b := newFilledBucket(t)
	objects := b.tiered(-1, batches(0, 2), batches(2, 4), batches(4, 6))
	b.change(objects[0], func([]byte) []byte { return nil })
	const want = "t-0, segment of offsets 0 to 1"
	fails(t, want)(Restore(t.Context(), b.options(RestoreOptions{})))
	o := b.options(RestoreOptions{SkipDamaged: true})
	if _, err := Restore(t.Context(), o); err != nil || !strings.Contains(o.Progress.(*lockedText).String(), want) {
		t.Errorf("got %v and %s", err, o.Progress)
	}
}

func TestRestoreForABrokerWithAnotherURL(t *testing.T) {
	b := newFilledBucket(t)
	b.tiered(-1, batches(0, 2), batches(2, 4))
	o := b.options(RestoreOptions{Force: true, BrokerURL: "s3://other"})
	var log *lockedText
	o.Bucket, log = logged(b.store)
	fails(t, "object.storage.url=s3://other")(Restore(t.Context(), o))
	if strings.Contains(log.String(), "claims/0") {
		t.Errorf("the refused restore made the requests\n%s", log)
	}
	b.restores(b.options(RestoreOptions{Copy: true, BrokerURL: "s3://other"}), b.want)
	_, err := Restore(t.Context(), b.options(RestoreOptions{BrokerURL: "s3://memory"}))
	testutil.Must(t, err)

	b = newFilledBucket(t)
	b.threeRounds()
	o = b.options(RestoreOptions{BrokerURL: "s3://other"})
	o.Bucket, log = logged(b.store)
	if b.restores(o, b.want); !strings.Contains(o.Progress.(*lockedText).String(), "warning: the configuration has object.storage.url=s3://other") {
		t.Errorf("without tiered records, the restore said %s", o.Progress)
	}
	if strings.Contains(log.String(), "claims/0") {
		t.Errorf("a restore for another bucket made the requests\n%s", log)
	}
}
