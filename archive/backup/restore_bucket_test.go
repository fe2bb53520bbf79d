package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"kaas/archive/bucket"
	"kaas/codec/batch"
	"kaas/internal/crc32c"
	"kaas/internal/objstore"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/kube/filestore"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/meta"
)

// filledBucket is a bucket whose cuts the test writes, a minute apart and long ago.
type filledBucket struct {
	t      *testing.T
	store  *membucket.Store
	writer *bucket.Writer
	cut    bucket.Cut
	want   map[string]string // as contents returns it
}

func newFilledBucket(t *testing.T) *filledBucket {
	b := &filledBucket{t: t, store: new(membucket.Store), want: map[string]string{"/resources/user.yaml": "keys"}}
	b.cut = bucket.Cut{Time: time.Now().Add(-time.Hour), NodeID: 7, Files: []bucket.File{{Path: "resources/user.yaml", Mode: 0o600, Content: []byte("keys")}}}
	var err error
	b.writer, err = bucket.Claim(t.Context(), b.store, bucket.PlaceAt(vfs.OS, testutil.MemoryDir(t), "one"), bucket.Options{Window: 24 * time.Hour})
	testutil.Must(t, err)
	return b
}

// edit returns a copy of partition t-index that is part of the next cut.
func (b *filledBucket) edit(index int) *bucket.Partition {
	b.cut.Partitions = slices.Clone(b.cut.Partitions)
	for i := len(b.cut.Partitions); i <= index; i++ {
		b.cut.Partitions = append(b.cut.Partitions, &bucket.Partition{Name: fmt.Sprint("t-", i), TopicID: meta.UUID{1}, Index: int32(i), CleanedTo: -1})
	}
	p := *b.cut.Partitions[index]
	p.Segments, b.cut.Partitions[index] = slices.Clone(p.Segments), &p
	return &p
}

func wantedName(p *bucket.Partition, base int64) string {
	return layout.SegmentFile("/"+p.Name, base, layout.LogSuffix)
}

// pack appends the same batches to the first partitions, in the segment at base.
func (b *filledBucket) pack(partitions int, base int64, content []byte) bucket.ObjectID {
	all := bytes.Repeat(content, partitions)
	id, err := b.writer.Put(b.t.Context(), bucket.KindPack, bytes.NewReader(all), int64(len(all)))
	testutil.Must(b.t, err)
	for i := range partitions {
		p, g := b.edit(i), bucket.Segment{Base: base, ModifiedMs: time.Now().UnixMilli()}
		if last := p.Segment(base); last != nil {
			g, p.Segments = *last, p.Segments[:len(p.Segments)-1]
		}
		g.Extents = append(slices.Clone(g.Extents), bucket.Extent{Object: id, At: int64(i * len(content)), SizeBytes: int64(len(content)), CRC: crc32c.Sum(content)})
		eachHeader(content, func(v batch.View) {
			g.End, g.LastAt, g.LastHeader = v.LastOffset()+1, g.SizeBytes, [batch.HeaderBytes]byte(v)
			g.SizeBytes += batchSize(v)
		})
		p.Segments = append(p.Segments, &g)
		b.want[wantedName(p, base)] += string(content)
	}
	return id
}

// seal adds a segment object to partition 0.
func (b *filledBucket) seal(source bucket.SegmentSource, content []byte) bucket.ObjectID {
	p := b.edit(0)
	source.TopicID, source.Log, source.SizeBytes = p.TopicID, bytes.NewReader(content), int64(len(content))
	g, err := b.writer.PutSegment(b.t.Context(), source)
	testutil.Must(b.t, err)
	g.ModifiedMs = time.Now().UnixMilli()
	p.Segments, b.want[wantedName(p, g.Base)] = append(p.Segments, g), string(content)
	return g.Extents[0].Object
}

func (b *filledBucket) commit() error {
	b.cut.Time = b.cut.Time.Add(time.Minute)
	return b.writer.Commit(b.t.Context(), new(b.cut))
}

// threeRounds gives three partitions the offsets 0 to 8, and returns the second pack.
func (b *filledBucket) threeRounds() (second bucket.ObjectID) {
	for round := range int64(3) {
		if id := b.pack(3, 0, batches(3*round, 3*round+3)); round == 1 {
			second = id
		}
		testutil.Must(b.t, b.commit())
	}
	return second
}

func (b *filledBucket) options(o RestoreOptions) Options {
	return Options{Bucket: b.store, LogDirs: []string{testutil.MemoryDir(b.t)}, RestoreOptions: o, Progress: new(lockedText)}
}

func (b *filledBucket) restores(o Options, want map[string]string) Summary {
	b.t.Helper()
	s, err := Restore(b.t.Context(), o)
	if testutil.Must(b.t, err); !maps.Equal(contents(b.t, o.LogDirs...), want) {
		b.t.Fatalf("restored %q\nwant %q", contents(b.t, o.LogDirs...), want)
	}
	return s
}

func (b *filledBucket) change(id bucket.ObjectID, change func([]byte) []byte) {
	body, err := b.store.Get(b.t.Context(), id.Key(), 0, objstore.Whole)
	testutil.Must(b.t, err)
	var content bytes.Buffer
	_, err = content.ReadFrom(body)
	testutil.Must(b.t, errors.Join(err, body.Close()))
	if changed := change(content.Bytes()); changed == nil {
		testutil.Must(b.t, b.store.Delete(b.t.Context(), []string{id.Key()}))
	} else {
		testutil.Must(b.t, b.store.Put(b.t.Context(), id.Key(), bytes.NewReader(changed), int64(len(changed))))
	}
}

type lockedText struct {
	mu   sync.Mutex
	text []byte
}

func (l *lockedText) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text, b...)
	return len(b), nil
}

func (l *lockedText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return string(l.text)
}

// logged notes each request as "op key".
func logged(s objstore.Store) (objstore.Store, *lockedText) {
	log := new(lockedText)
	return objstore.Intercept(s, func(_ context.Context, op objstore.Op, key string, call func() error) error {
		fmt.Fprintln(log, op, key)
		return call()
	}), log
}

func openRestored(t *testing.T, dir string) *logstore.Store {
	store, err := logstore.Open(t.Context(), logstore.Options{Dirs: []string{dir}, BrokerID: 7, JournalBytes: -1, Logger: slog.New(slog.DiscardHandler), Cleaner: logstore.CleanerOptions{Disabled: true}})
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, store.Close(context.Background())) })
	return store
}

func TestRestoreReadsEachObjectOnceAndTakesTheBucket(t *testing.T) {
	b := newFilledBucket(t)
	b.seal(bucket.SegmentSource{}, batches(0, 4))
	for offset := int64(4); offset < 9; offset++ {
		b.pack(40, 4, batches(offset, offset+1))
	}
	testutil.Must(t, b.commit())
	o := b.options(RestoreOptions{})
	var log *lockedText
	o.Bucket, log = logged(b.store)
	if s := b.restores(o, b.want); s.NodeID != 7 || s.CopiedBytes != s.SizeBytes || strings.Count(log.String(), "get packs/") != 5 {
		t.Errorf("got %+v with these requests:\n%s", s, log)
	}
	if err := b.commit(); !errors.Is(err, bucket.ErrDeposed) {
		t.Errorf("the old cluster commits with %v", err)
	}
	_, err := bucket.Claim(t.Context(), b.store, bucket.PlaceAt(vfs.OS, o.LogDirs[0], "one"), bucket.Options{})
	testutil.Must(t, err)

	p := openRestored(t, o.LogDirs[0]).Get("t", 0)
	if epoch, end := p.Epochs().EndOffset(500); p.LeaderEpoch() < 100_000 || p.LogEndOffset() != 9 || epoch != 0 || end != 9 {
		t.Errorf("the log ends at %d in epoch %d, and epoch 500 is epoch %d up to %d", p.LogEndOffset(), p.LeaderEpoch(), epoch, end)
	}
}

func TestSkippedEpochs(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	if first := checkpoint.SkippedEpoch(5, now); checkpoint.SkippedEpoch(5, now.Add(time.Hour)) < first+3600 || checkpoint.SkippedEpoch(first, now) != first+1 {
		t.Error("a second restore is not above the first")
	}
	if got := checkpoint.SkippedEpoch(2e9, now); got != 2e9+100_000 {
		t.Errorf("an epoch that is ahead of the clock becomes %d", got)
	}
	if got := checkpoint.SkippedEpoch(math.MaxInt32-1, now); got != math.MaxInt32-1 {
		t.Errorf("the highest epoch becomes %d", got)
	}
}

func TestCopyAndChecksLeaveTheBucketAlone(t *testing.T) {
	b := newFilledBucket(t)
	b.threeRounds()
	o := b.options(RestoreOptions{Copy: true})
	var log *lockedText
	o.Bucket, log = logged(b.store)
	b.restores(o, b.want)
	_, err := Verify(t.Context(), o)
	testutil.Must(t, err)
	var list strings.Builder
	testutil.Must(t, List(t.Context(), o.Bucket, &list))
	if want := fmt.Sprintf("%s  %s       3  0\n", FormatTime(b.cut.Time.Add(-2*time.Minute)), FormatTime(b.cut.Time)); !strings.HasSuffix(list.String(), "RESTORE\n"+want) {
		t.Errorf("listed\n%swant\n%s", &list, want)
	}
	if _, err := bucket.Claim(t.Context(), o.Bucket, bucket.PlaceAt(vfs.OS, o.LogDirs[0], "one"), bucket.Options{}); !errors.Is(err, bucket.ErrRefused) {
		t.Errorf("the copy claims the bucket with %v", err)
	}
	if strings.Contains(log.String(), "put ") || strings.Contains(log.String(), "delete ") {
		t.Errorf("the requests are\n%s", log)
	}
	testutil.Must(t, b.commit())
}

func TestRestoreOfAnEarlierCut(t *testing.T) {
	b := newFilledBucket(t)
	b.threeRounds()
	at, then := b.cut.Time, maps.Clone(b.want)
	b.pack(4, 9, batches(9, 10))
	testutil.Must(t, b.commit())
	fails(t, "has no cut at or before")(Restore(t.Context(), b.options(RestoreOptions{At: at.Add(-time.Hour)})))
	fails(t, "is in the future")(Restore(t.Context(), b.options(RestoreOptions{At: time.Now().Add(time.Hour)})))
	b.restores(b.options(RestoreOptions{At: at.Add(59 * time.Second)}), then)
	b.restores(b.options(RestoreOptions{Copy: true}), then)
	b.restores(b.options(RestoreOptions{At: b.cut.Time, Force: true}), b.want)
}

// refusingTarget fails in Check or in Apply.
type refusingTarget struct{ check, apply error }

func (r refusingTarget) Check(context.Context, string) error    { return r.check }
func (r refusingTarget) Apply(context.Context, Manifests) error { return r.apply }

func TestFailedRestoreFencesNobody(t *testing.T) {
	b := newFilledBucket(t)
	fails(t, "no backup into it has finished")(Restore(t.Context(), b.options(RestoreOptions{})))
	b.threeRounds()
	for _, force := range []bool{false, true} {
		o := b.options(RestoreOptions{Force: force, Resources: refusingTarget{check: errors.New("a broker runs")}})
		fails(t, "a broker runs")(Restore(t.Context(), o))
		testutil.Must(t, os.WriteFile(filepath.Join(o.LogDirs[0], "notes"), nil, 0o644))
		fails(t, "is not empty")(Restore(t.Context(), o))
	}
	fails(t, "denied. No broker starts")(Restore(t.Context(), b.options(RestoreOptions{Resources: refusingTarget{apply: errors.New("denied")}})))
	full := b.options(RestoreOptions{SkipDamaged: true})
	full.fs, _ = fullAfter(12, false)
	fails(t, "no space")(Restore(t.Context(), full))
	testutil.Must(t, b.commit())
}

func TestRestoreRefusesWhileTheClusterArchives(t *testing.T) {
	for _, during := range []string{"the wait", "the download"} {
		b := newFilledBucket(t)
		b.threeRounds()
		if during == "the wait" {
			b.cut.Time = time.Now().Add(-time.Minute)
		}
		b.pack(3, 0, batches(9, 10))
		testutil.Must(t, b.commit())
		o := b.options(RestoreOptions{Interval: 3 * time.Second})
		var once sync.Once
		o.Bucket = objstore.Intercept(b.store, func(_ context.Context, _ objstore.Op, key string, call func() error) error {
			if strings.HasPrefix(key, "packs/") || strings.Contains(o.Progress.(*lockedText).String(), "waiting") {
				once.Do(func() { b.pack(3, 0, batches(10, 11)); testutil.Must(t, b.commit()) })
			}
			return call()
		})
		fails(t, "a cluster is still writing")(Restore(t.Context(), o))
		if entries, err := os.ReadDir(o.LogDirs[0]); err != nil || (len(entries) == 0) != (during == "the wait") {
			t.Errorf("a cut during %s leaves %v, %v", during, entries, err)
		}
		testutil.Must(t, b.commit())
		o.Force = true
		b.restores(o, b.want)
	}
}

func TestRestoreFromABucketCanBeRepeated(t *testing.T) {
	testutil.SkipIfShort(t)
	b := newFilledBucket(t)
	b.pack(2, 0, batches(0, 2))
	testutil.Must(t, b.commit())
	for _, ofBucket := range []bool{false, true} {
		for n, ended := int64(0), false; !ended; n++ {
			o := b.options(RestoreOptions{})
			o.Bucket = b.store.Clone()
			crashing := o
			if crashing.fs, _ = fullAfter(n, true); ofBucket {
				var mu sync.Mutex
				left := n
				crashing.fs, crashing.Bucket = nil, objstore.Intercept(o.Bucket, func(_ context.Context, _ objstore.Op, _ string, call func() error) error {
					mu.Lock()
					defer mu.Unlock()
					if left--; left < -1 {
						return errors.New("killed")
					} else if left < 0 {
						return errors.Join(call(), errors.New("killed before the response"))
					}
					return call()
				})
			}
			_, crash := Restore(t.Context(), crashing)
			if _, found, err := checkpoint.ReadMeta(vfs.OS, o.LogDirs[0]); err == nil && !found && len(contents(t, o.LogDirs...)) > 0 {
				t.Fatalf("after %d operations a broker would start on a part", n)
			} else if err != nil || !found {
				o.Force = true // no wait after the first attempt's own cut
				_, err := Restore(t.Context(), o)
				testutil.Must(t, err)
			}
			if _, err := bucket.Claim(t.Context(), o.Bucket, bucket.PlaceAt(vfs.OS, o.LogDirs[0], "one"), bucket.Options{}); err != nil || !maps.Equal(contents(t, o.LogDirs...), b.want) {
				t.Fatalf("after %d operations: %v; restored %q", n, err, contents(t, o.LogDirs...))
			}
			ended = crash == nil
		}
	}
}

func TestDamagedObjectNamesItsPartition(t *testing.T) {
	for name, c := range map[string]struct {
		change  func([]byte) []byte
		first   string
		damaged int
	}{
		"missing":   {func([]byte) []byte { return nil }, "t-0", 3},
		"flipped":   {func(b []byte) []byte { b[len(b)/2]++; return b }, "t-1", 1},
		"truncated": {func(b []byte) []byte { return b[:len(b)/2] }, "t-1", 2},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFilledBucket(t)
			pack := b.threeRounds()
			b.change(pack, c.change)
			o := b.options(RestoreOptions{})
			_, err := Restore(t.Context(), o)
			for _, want := range []string{c.first + ", segment of offsets 0 to 8", pack.Key(), "--skip-damaged", "No broker starts"} {
				fails(t, want)(Summary{}, err)
			}
			fails(t, fmt.Sprint("Damaged segments: ", c.damaged))(Verify(t.Context(), o))
			testutil.Must(t, b.commit())

			o.SkipDamaged = true
			s, err := Restore(t.Context(), o)
			testutil.Must(t, err)
			got, intact := contents(t, o.LogDirs...), 0
			for name, want := range b.want {
				if got[name] == want {
					intact++
				} else if !strings.HasSuffix(got[name], string(batches(6, 9))) || !exists(o.LogDirs[0], filepath.Dir(name), "00000000000000000009.log") {
					t.Errorf("%s has lost its later records or its end", name)
				}
			}
			if s.Damaged != c.damaged || intact != len(b.want)-c.damaged {
				t.Errorf("%d segments are damaged, and %d files intact", s.Damaged, intact)
			}
			_, err = Verify(t.Context(), o) // the new cut names nothing that is damaged
			testutil.Must(t, err)
		})
	}
}

func TestVerifyReadsTrailers(t *testing.T) {
	b := newFilledBucket(t)
	id := b.seal(bucket.SegmentSource{}, batches(0, 4))
	testutil.Must(t, b.commit())
	b.change(id, func(b []byte) []byte { b[len(b)-1]++; return b })
	fails(t, "t-0, segment of offsets 0 to 3")(Verify(t.Context(), b.options(RestoreOptions{})))
}

func transactional(offset, producerID int64) []byte {
	b := batch.Builder{BaseOffset: offset, Transactional: true, HasProducer: true, ProducerID: producerID}
	b.Append(1, nil, []byte("value"))
	out, _ := b.Build(nil)
	return out
}

func endMarker(offset, producerID int64, commit bool) []byte {
	v := batch.View(batch.EndTxnMarker(nil, producerID, 0, commit, 0, 1))
	v.SetBaseOffset(offset)
	return v
}

func TestStalePartitionIsReportedAndReadable(t *testing.T) {
	b := newFilledBucket(t)
	b.pack(2, 0, slices.Concat(transactional(0, 11), transactional(1, 12), endMarker(2, 12, true)))
	for _, i := range []int{0, 2} {
		p := b.edit(i)
		p.StaleSinceMs, p.StaleReason = 1000, "a bad sector"
	}
	testutil.Must(t, b.commit())
	o := b.options(RestoreOptions{})
	s, err := Restore(t.Context(), o)
	testutil.Must(t, err)
	if said := o.Progress.(*lockedText).String(); s.Stale != 2 || !strings.Contains(said, "t-0 is as of 1970-01-01T00:00:01.000Z and ends at offset 3") || !strings.Contains(said, "a bad sector") {
		t.Errorf("%d are stale: %s", s.Stale, said)
	}
	again := b.options(RestoreOptions{Copy: true}) // from the restore's own cut
	if s, err := Restore(t.Context(), again); err != nil || s.Stale != 0 {
		t.Errorf("got %+v, %v", s, err)
	}
	for _, dir := range []string{o.LogDirs[0], again.LogDirs[0]} {
		store := openRestored(t, dir)
		for i, want := range [][2]int64{{4, 4}, {0, 3}, {0, 0}} {
			if p := store.Get("t", int32(i)); [2]int64{p.LastStableOffset(), p.LogEndOffset()} != want {
				t.Errorf("partition %d is stable up to %d of %d, want %v", i, p.LastStableOffset(), p.LogEndOffset(), want)
			}
		}
	}
}

func TestUnfinishedFirstUploadIsNoBackup(t *testing.T) {
	b := newFilledBucket(t)
	b.seal(bucket.SegmentSource{}, batches(0, 4))
	p := b.edit(0)
	p.SetState(bucket.Uploading, 1000, "")
	testutil.Must(t, b.commit())
	fails(t, "t-0 has only the offsets below 4")(Restore(t.Context(), b.options(RestoreOptions{})))
	fails(t, "the first upload had not finished")(Verify(t.Context(), b.options(RestoreOptions{})))
	b.want[wantedName(p, 4)] = "" // the sealed segment does not grow
	b.restores(b.options(RestoreOptions{SkipDamaged: true}), b.want)
}

func TestRecordsAfterALossStayServed(t *testing.T) {
	b := newFilledBucket(t)
	b.pack(1, 0, batches(0, 2))
	b.pack(1, 5, batches(5, 7))
	testutil.Must(t, b.commit())
	o := b.options(RestoreOptions{})
	b.restores(o, b.want)
	p := openRestored(t, o.LogDirs[0]).Get("t", 0)
	slice, err := p.Reader().Read(logstore.ReadRequest{
		Offset:      5,
		MaxBytes:    1 << 20,
		MinOneBatch: true,
		Isolation:   logstore.ReadLogEnd,
	})
	testutil.Must(t, err)
	defer slice.Release()
	if slice.Len != len(batches(5, 7)) {
		t.Errorf("read %d bytes after the gap", slice.Len)
	}
}

func TestReaderOfABucket(t *testing.T) {
	b := newFilledBucket(t)
	pack := b.threeRounds()
	r, err := OpenBucket(t.Context(), b.store)
	testutil.Must(t, err)
	g, want := r.Log(t.Context(), meta.UUID{1}, 2).Segments[0], batches(0, 9)
	got := make([]byte, len(want)-10)
	if _, err := g.File.ReadAt(got, 10); err != nil || !bytes.Equal(got, want[10:]) || r.ClusterID() != "one" {
		t.Errorf("read other bytes of cluster %s: %v", r.ClusterID(), err)
	}
	b.change(pack, func([]byte) []byte { return nil })
	_, err = g.File.ReadAt(got, 10)
	fails(t, pack.Key())(Summary{}, errors.Join(err, r.Close()))
}

func TestResourceOfAnotherNamespaceIsRestoredUsable(t *testing.T) {
	topic := meta.KafkaTopic{APIVersion: meta.APIVersion, Kind: meta.KindTopic, Metadata: meta.ObjectMeta{Name: "shop/orders"}}
	topic.Spec = meta.KafkaTopicSpec{TopicName: "orders", Config: map[string]any{"retention.ms": int64(math.MaxInt64)}}
	f, err := manifestFile(&topic)
	testutil.Must(t, err)
	b := newFilledBucket(t)
	b.cut.NodeID, b.cut.Files = -1, []bucket.File{bucket.File(f)}
	testutil.Must(t, b.commit())
	o := b.options(RestoreOptions{})
	_, err = Restore(t.Context(), o)
	testutil.Must(t, err)
	documents, err := filestore.Inspect(contents(t, o.LogDirs...)["/"+f.Path])
	testutil.Must(t, errors.Join(err, documents[0].Err))
	got := documents[0].Object.(*meta.KafkaTopic)
	if got.KafkaName() != "orders" || got.Metadata.Annotations[OriginAnnotation] != "shop/orders" || fmt.Sprint(got.Spec.Config) != fmt.Sprint(topic.Spec.Config) {
		t.Errorf("restored %+v", got)
	}
}
