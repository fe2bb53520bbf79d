package doctor

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kaas/archive/bucket"
	"kaas/codec/batch"
	"kaas/internal/objstore"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/logstore/remotelog"
)

// tiered is a stopped directory whose first two segments are remote, and a bucket with all of its log.
type tiered struct {
	t         *testing.T
	dir       string
	store     objstore.Store
	writer    *bucket.Writer
	partition *bucket.Partition
	file      *remotelog.File
	want      []int64 // what a read_committed consumer gets
	end       int64
}

func newTiered(t *testing.T) *tiered {
	x := &tiered{t: t, dir: stoppedDir(t), store: new(membucket.Store)}
	s, p := openStore(t, x.dir, -1)
	for range 3 {
		b := batch.Builder{}
		b.Append(1000, nil, make([]byte, 500))
		built, err := b.Build(nil)
		testutil.Must(t, err)
		appendBatch(t, p, built, logstore.OriginClient)
	}
	testutil.Must(t, s.Close(t.Context()))
	x.want, x.end = readCommitted(t, x.dir)
	m, _, err := checkpoint.ReadMeta(vfs.OS, x.dir)
	testutil.Must(t, err)
	place := bucket.Place{Volume: vfs.VolumeAt(vfs.OS, x.dir), Dir: filepath.Join(x.dir, layout.BucketName), ClusterID: m.ClusterID}
	x.writer, err = bucket.Claim(t.Context(), x.store, place, bucket.Options{Window: time.Hour})
	testutil.Must(t, err)
	plan, err := recovery.ReadPlan(vfs.OS, x.path(""), recovery.Known{})
	testutil.Must(t, err)
	x.partition = &bucket.Partition{Name: "t-0", TopicID: topicID, CleanedTo: -1, Tiered: true}
	for _, g := range plan.Segments {
		x.partition.Segments = append(x.partition.Segments, x.upload(g))
	}
	x.commit()
	x.file = x.partition.Remote(plan.Segments[2].Base)
	testutil.Must(t, remotelog.Write(vfs.OS, x.path(""), x.file))
	s, _ = openStore(t, x.dir, -1) // finishes the eviction
	testutil.Must(t, s.Close(t.Context()))
	return x
}

func (x *tiered) path(name string) string { return filepath.Join(x.dir, "t-0", name) }

func (x *tiered) segmentFile(i int, suffix string) string {
	return layout.SegmentFile(x.path(""), x.partition.Segments[i].Base, suffix)
}

// upload stores the active segment as a chunk, and the others as segment objects.
func (x *tiered) upload(g recovery.PlannedSegment) *bucket.Segment {
	log, err := os.ReadFile(g.File)
	testutil.Must(x.t, err)
	source := bucket.SegmentSource{TopicID: topicID, Base: g.Base, SizeBytes: int64(len(log)), Log: bytes.NewReader(log)}
	if g.Base == 0 { // as after kaas restore --topic
		source.TopicID[0]++
	}
	if g.Next >= 0 {
		source.Aborted = index.ReadAborted(vfs.OS, layout.SegmentFile(x.path(""), g.Base, layout.TxnIndexSuffix), "", g.Base).All
		source.Snapshot, err = os.ReadFile(layout.SegmentFile(x.path(""), g.Next, layout.SnapshotSuffix))
		testutil.Must(x.t, err)
	}
	s, err := x.writer.PutSegment(x.t.Context(), source)
	testutil.Must(x.t, err)
	if g.Next < 0 {
		s = &bucket.Segment{Base: s.Base, End: s.End, SizeBytes: s.SizeBytes, LastAt: s.LastAt, LastHeader: s.LastHeader, Extents: s.Extents}
		s.Extents[0].Object, err = x.writer.Put(x.t.Context(), bucket.KindChunk, source.Log, s.SizeBytes)
		testutil.Must(x.t, err)
	}
	return s
}

func (x *tiered) commit() {
	p := *x.partition
	p.Segments = slices.Clone(p.Segments)
	testutil.Must(x.t, x.writer.Commit(x.t.Context(), &bucket.Cut{Time: time.Now(), Partitions: []*bucket.Partition{&p}}))
}

func (x *tiered) object(i int) (key string, content []byte) {
	key = x.partition.Segments[i].Extents[0].Object.Key()
	r, err := x.store.Get(x.t.Context(), key, 0, objstore.Whole)
	testutil.Must(x.t, err)
	content, err = io.ReadAll(r)
	testutil.Must(x.t, errors.Join(err, r.Close()))
	return key, content
}

func (x *tiered) changeObject(i int, change func([]byte) []byte) {
	key, content := x.object(i)
	testutil.Must(x.t, x.store.Delete(x.t.Context(), []string{key}))
	if change != nil {
		content = change(content)
		testutil.Must(x.t, x.store.Put(x.t.Context(), key, bytes.NewReader(content), int64(len(content))))
	}
}

func (x *tiered) run(do func(context.Context, Options) (*Report, error), o Options) *Report {
	x.t.Helper()
	o.Dirs = []string{x.dir}
	report, err := do(x.t.Context(), o)
	testutil.Must(x.t, err)
	return report
}

// expectWhole puts the remote segments back, by what kaas-remote says of them, and reads the log.
func (x *tiered) expectWhole(lost ...Loss) {
	x.t.Helper()
	expectSound(x.t, x.run(Check, Options{Bucket: x.store, ReadObjects: true}))
	dir := copyOf(x.t, x.dir)
	partition := filepath.Join(dir, "t-0")
	f, err := remotelog.Read(vfs.OS, partition)
	testutil.Must(x.t, err)
	for i, g := range f.Segments {
		_, content := x.object(i)
		aborted := slices.DeleteFunc(slices.Clone(f.Aborted), func(a index.AbortedTxn) bool { return a.LastOffset < g.BaseOffset || a.LastOffset >= g.EndOffset })
		testutil.Must(x.t, os.WriteFile(layout.SegmentFile(partition, g.BaseOffset, layout.LogSuffix), content[:g.SizeBytes], 0o644))
		testutil.Must(x.t, os.WriteFile(layout.SegmentFile(partition, g.BaseOffset, layout.TxnIndexSuffix), index.EncodeAbortedAll(aborted), 0o644))
	}
	testutil.Must(x.t, remotelog.Remove(vfs.OS, partition))
	expectRecords(x.t, dir, x.want, x.end, lost...)
}

func expectFinding(t *testing.T, report *Report, severity, text string) {
	t.Helper()
	if f := report.Findings; len(f) != 1 || f[0].Severity != severity || f[0].Kind != kindRemote || !strings.Contains(f[0].Message, text) {
		t.Fatalf("findings %+v, want %q", f, text)
	}
}

func TestRemoteSegmentsAreShown(t *testing.T) {
	t.Parallel()
	x := newTiered(t)
	s, before := x.file.Summary(), tree(t, x.dir)
	for checked, o := range map[string]Options{"list": {}, "sizes": {Bucket: x.store}, "checksums": {Bucket: x.store, ReadObjects: true}} {
		report := x.run(Check, o)
		var out strings.Builder
		testutil.Must(t, report.Print(&out))
		if expectSound(t, report); !slices.Equal(report.Remote, []Remote{{x.path(""), 0, s.EndOffset - 1, 2, s.SizeBytes, checked}}) || !strings.Contains(out.String(), "in 2 segments") {
			t.Errorf("%+v:\n%s", report.Remote, &out)
		}
	}
	if !maps.Equal(before, tree(t, x.dir)) {
		t.Error("a check has changed the directory")
	}
	x.expectWhole()
}

func TestFaultsInTheBucket(t *testing.T) {
	t.Parallel()
	for text, damage := range map[string]func(*tiered){
		"it is missing":  func(x *tiered) { x.changeObject(1, nil) },
		"has 100 bytes":  func(x *tiered) { x.changeObject(1, func(b []byte) []byte { return b[:100] }) },
		"checksum":       func(x *tiered) { x.changeObject(1, flip(80)) },
		"manifest lacks": func(x *tiered) { x.partition.Segments = slices.Delete(x.partition.Segments, 1, 2); x.commit() },
	} {
		t.Run(text, func(t *testing.T) {
			t.Parallel()
			x := newTiered(t)
			damage(x)
			expectSound(t, check(t, x.dir))
			for _, do := range []func(context.Context, Options) (*Report, error){Check, Repair} {
				report := x.run(do, Options{Bucket: x.store, ReadObjects: text == "checksum"})
				if expectFinding(t, report, Fault, text); report.Findings[0].Offset != x.file.Segments[1].BaseOffset || len(report.Lost) > 0 {
					t.Errorf("%+v", report)
				}
			}
			if f, err := remotelog.Read(vfs.OS, x.path("")); err != nil || !slices.Equal(f.Segments, x.file.Segments) {
				t.Errorf("the repair has changed the list to %+v: %v", f, err)
			}
		})
	}
}

// After a restore, the offsets behind the cut hold other records.
func TestBucketOfARestoredClusterIsNotUsed(t *testing.T) {
	t.Parallel()
	x := newTiered(t)
	var err error
	x.writer, err = bucket.ClaimRestore(t.Context(), x.store, time.Time{}, bucket.Options{Window: time.Hour})
	testutil.Must(t, err)
	x.commit()
	expectFinding(t, x.run(Check, Options{Bucket: x.store}), Unchecked, "not checked against the bucket")
	testutil.Must(t, os.Remove(x.path(layout.RemoteName)))
	if report := x.run(Repair, Options{Bucket: x.store}); report.Count(Fault) != 1 || len(report.Repaired) > 0 {
		t.Errorf("%+v", report)
	}
}

func TestRepairOfATieredPartition(t *testing.T) {
	t.Parallel()
	remove := func(x *tiered, patterns ...string) {
		for _, pattern := range patterns {
			for _, name := range files(x.t, "/", pattern) {
				testutil.Must(x.t, os.RemoveAll(name))
			}
		}
	}
	for name, c := range map[string]struct {
		needs  string // the least that repairs it
		damage func(*tiered)
	}{
		"transaction indexes and snapshots": {"", func(x *tiered) { remove(x, x.path("*.txnindex"), x.path("*.snapshot")) }},
		"guard":                             {"", func(x *tiered) { remove(x, x.path(layout.RemoteGuardName)) }},
		"missing list":                      {"bucket", func(x *tiered) { remove(x, x.path(layout.RemoteName)) }},
		"damaged list":                      {"bucket", func(x *tiered) { edit(x.t, x.path(layout.RemoteName), flip(-3)) }},
		"list and snapshots":                {"bucket", func(x *tiered) { remove(x, x.path(layout.RemoteName), x.path("*.snapshot")) }},
		"first local segment":               {"bucket", func(x *tiered) { remove(x, x.segmentFile(2, ".*")) }},
		"list and local segments":           {"from", func(x *tiered) { remove(x, x.path(layout.RemoteName), x.path("0000*")) }},
		"directory":                         {"from", func(x *tiered) { remove(x, x.path("")) }},
		"directory, and a start": {"from", func(x *tiered) {
			remove(x, x.path(""))
			s, err := logstore.Open(x.t.Context(), logstore.Options{Dirs: []string{x.dir}, ProbeIntervalMs: -1})
			testutil.Must(x.t, err)
			c := logstore.DefaultConfig()
			c.RemoteStorage, c.RetentionMs = true, -1
			_, err = s.Ensure("t", topicID, 0, c)
			testutil.Must(x.t, errors.Join(err, s.Close(x.t.Context())))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newTiered(t)
			c.damage(x)
			options := []Options{{}, {Bucket: x.store}, {Bucket: x.store, From: "s3://b/p"}}
			for i, means := range []string{"", "bucket", "from"} {
				report := x.run(Repair, options[i])
				if len(report.Lost) > 0 || (report.Count(Fault) == 0) != (means == c.needs) {
					t.Fatalf("with %q: %+v", means, report)
				}
				if means == c.needs {
					break
				}
			}
			x.expectWhole()
		})
	}
}

// The marker is local, and only the snapshot knows that its transaction is open.
func TestRepairEndsATransactionThatBeganInARemoteSegment(t *testing.T) {
	t.Parallel()
	x := newTiered(t)
	log, err := os.ReadFile(x.segmentFile(2, layout.LogSuffix))
	testutil.Must(t, err)
	for rest := log; len(rest) > 0; {
		position := len(log) - len(rest)
		var v batch.View
		v, rest, err = batch.Next(rest)
		testutil.Must(t, err)
		y := *x
		y.dir = copyOf(t, x.dir)
		edit(t, y.segmentFile(2, layout.LogSuffix), flip(position+len(v)-1))
		y.expectWhole(repair(t, y.dir).Lost...)
	}
}
