package bucket

import (
	"bytes"
	"flag"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/index"
	"kaas/meta"
)

var writeFormat = flag.Bool("write-format", false, "write testdata for a new format")

// sampleCut sets every field.
func sampleCut(tail ObjectID, sealed Segment) *Cut {
	sealed.Inode, sealed.ModifiedMs = 1<<63, 12
	open := &Segment{Base: 14, End: 16, SizeBytes: 4, Extents: []Extent{{tail, 1, 4, 0xf63af4ee}}}
	return &Cut{
		Time: time.UnixMilli(1767225600000).UTC(), NodeID: -1, NextProducerID: 1 << 60, FilesStaleSinceMs: 6,
		Files: []File{{"resources/a.yaml", 0o600, []byte("kind: KafkaTopic\n")}, {"trash/retention-ms", 0o644, []byte("1")}},
		Partitions: []*Partition{{
			Name: "t-3", TopicID: meta.UUID{1, 2}, Index: 3, LogDir: 1, LeaderEpoch: 4, LogStart: 11, CleanedTo: 10, Acknowledged: 15, Tiered: true,
			StaleSinceMs: 5, StaleReason: "damaged", Segments: []*Segment{&sealed, open},
			Files: []File{{"leader-epoch-checkpoint", 0o644, []byte("0\n0\n")}}, Appended: []byte("marker"),
		}},
	}
}

var sampleSource = SegmentSource{
	TopicID: meta.UUID{1, 2}, Index: 3, Base: 10, Log: bytes.NewReader(logOf(10, 3, 7, 6)), SizeBytes: int64(len(logOf(10, 3, 7, 6))),
	Aborted: []index.AbortedTxn{{ProducerID: 1, FirstOffset: 2, LastOffset: 13, LastStableOffset: 14}}, Snapshot: []byte("snapshot"),
}

func commitSample(w *world) *Writer {
	writer := w.claim(w.place())
	c := sampleCut(must(writer.Put(ctx, KindPack, bytes.NewReader([]byte("01234")), 5)), *must(writer.PutSegment(ctx, sampleSource)))
	testutil.Must(w.t, writer.Commit(ctx, c))
	return writer
}

func TestFormat1(t *testing.T) {
	t.Parallel()
	const dir = "testdata/format1"
	w := newWorld(t)
	if *writeFormat {
		writer := commitSample(w)
		next := *writer.Cut()
		next.Time, next.Files = next.Time.Add(time.Second), next.Files[1:]
		testutil.Must(t, writer.Commit(ctx, &next))
		for _, key := range w.keys("") {
			testutil.Must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, key)), 0o755))
			testutil.Must(t, os.WriteFile(filepath.Join(dir, key), w.content(key), 0o644))
		}
	}
	testutil.Must(t, fs.WalkDir(os.DirFS(dir), ".", func(key string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			w.overwrite(key, must(os.ReadFile(filepath.Join(dir, key))))
		}
		return err
	}))
	first, second := must(Load(ctx, w, time.UnixMilli(1767225600999))), must(Load(ctx, w, newest))
	sealed, blocks, err := scanSegment(ctx, sampleSource, limits.BucketBlockBytes)
	testutil.Must(t, err)
	l, _ := first.Partitions[0].Segments[0].Locator()
	sealed.Extents[0].Object, sealed.TableBytes, sealed.TableCRC, sealed.Aborted = ObjectID{first.ID.Term, 2, KindSegment}, 92, l.TableCRC, sampleSource.Aborted
	want := sampleCut(ObjectID{first.ID.Term, 1, KindPack}, *sealed)
	want.ID, want.ClusterID = CutID{first.ID.Term, 1}, "cluster"
	if !reflect.DeepEqual(first, want) {
		t.Errorf("got %+v, want %+v", first.Partitions[0].Segments[0], want.Partitions[0].Segments[0])
	}
	if want.Files = want.Files[1:]; !equalCuts(second, want) {
		t.Errorf("after the delta: %+v", second)
	}
	testutil.Must(t, w.whole(second))
	aborted, snapshot, err := ReadTrailer(ctx, w, l)
	if err != nil || !slices.Equal(aborted, sampleSource.Aborted) || string(snapshot) != "snapshot" || !slices.Equal(must(ReadTable(ctx, w, l)).Blocks, blocks) {
		t.Error(aborted, snapshot, err)
	}
	w.remove(w.keys(manifestsPrefix)...)
	if id, _, err := must(takeSurvey(ctx, w)).owner(ctx); id != "cluster" {
		t.Error(id, err)
	}
}

// A field that the comparison or the codec forgets would be lost without an error.
func TestDeltaCarriesEveryField(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	writer := commitSample(w)
	var change func(path string, v reflect.Value)
	c := must(Load(ctx, w, newest))
	base := writer.last
	change = func(path string, v reflect.Value) {
		before := reflect.New(v.Type()).Elem()
		before.Set(v)
		switch v.Kind() {
		case reflect.Pointer:
			change(path, v.Elem())
			return
		case reflect.Slice, reflect.Array:
			change(path, v.Index(0))
			return
		case reflect.Struct:
			for i := range v.NumField() {
				if name := v.Type().Field(i).Name; path != "" || name != "ID" && name != "ClusterID" && name != "Time" {
					change(path+"."+name, v.Field(i))
				}
			}
			return
		case reflect.String:
			v.SetString(v.String() + "0")
		case reflect.Bool:
			v.SetBool(!v.Bool())
		case reflect.Int, reflect.Int32, reflect.Int64:
			v.SetInt(v.Int() - 1)
		default:
			v.SetUint(v.Uint() ^ 1)
		}
		defer v.Set(before)
		h := header{name: manifestName{c.ID, c.Time.UnixMilli(), false}, clusterID: c.ClusterID}
		var m *manifest
		content, err := encodeManifest(h, base, c)
		if err == nil {
			m, err = new(decoder).decode(h.name, content, base)
		}
		if equalCuts(c, base.cut) || err == nil && !reflect.DeepEqual(m.cut, c) { // some changes make the cut invalid
			t.Errorf("a change of %s is lost", path)
		}
	}
	change("", reflect.ValueOf(c))
}

func TestRandomChangesSurviveTheirDeltas(t *testing.T) {
	t.Parallel()
	w, random := newWorld(t), rand.New(rand.NewPCG(1, 2))
	p := w.place()
	writer, follower := w.claim(p), NewFollower(w, p)
	partitions := map[string]*Partition{}
	var seen, committed []*Cut
	for range bucketDeltas + 10 {
		w.pass(time.Second)
		c, extent := &Cut{Time: w.now, NextProducerID: w.now.Unix()}, must(upload(writer, KindPack, 0)).Extents[0]
		for range 4 {
			next := Partition{Name: "t-" + strconv.Itoa(random.IntN(12))}
			if old := partitions[next.Name]; old != nil {
				next = *old
			}
			next.Segments = slices.DeleteFunc(slices.Clone(next.Segments), func(*Segment) bool { return random.IntN(9) == 0 })
			if len(next.Segments) == 0 || random.IntN(3) == 0 {
				next.Segments = append(next.Segments, &Segment{Base: next.End() + 1, End: next.End() + 1})
			}
			i := random.IntN(len(next.Segments))
			s := *next.Segments[i]
			s.Extents = append(slices.Clone(s.Extents[:max(len(s.Extents)-random.IntN(6)/4, 0)]), extent)
			s.SizeBytes, next.Segments[i] = int64(len(s.Extents))*extent.SizeBytes, &s
			if partitions[next.Name] = &next; random.IntN(20) == 0 {
				delete(partitions, next.Name)
			}
		}
		for _, p := range partitions {
			c.Partitions = append(c.Partitions, p)
			c.Files = append(c.Files, File{p.Name, 0o600, []byte(strconv.Itoa(len(p.Segments)))})
		}
		testutil.Must(t, writer.Commit(ctx, c))
		seen, committed = append(seen, must(follower.Poll(ctx))), append(committed, writer.Cut())
	}
	if !slices.EqualFunc(seen, committed, equalCuts) {
		t.Error("the follower's cuts differ from the committed ones")
	}
	w.expect(committed[bucketDeltas].Time, committed[bucketDeltas])
	w.expect(newest, writer.Cut())
}

func TestDamagedChainIsAnErrorAndNoOlderCut(t *testing.T) {
	t.Parallel()
	for _, lost := range []bool{false, true} {
		for broken := range 6 { // two chains of three
			w := newWorld(t)
			p := w.place()
			writer := w.claim(p)
			var cuts []*Cut
			for range 6 {
				cuts = append(cuts, w.roll(writer, 20*time.Minute))
			}
			key := w.keys(manifestsPrefix)[broken]
			if content := w.content(key); !lost {
				content[len(content)-1] ^= 1
				w.overwrite(key, content)
			} else if w.remove(key); broken == 5 {
				continue // nothing in the bucket tells of a lost last manifest
			}
			check := func() {
				t.Helper()
				for i, c := range cuts {
					if _, err := Load(ctx, w, c.Time); i >= broken && i/3 == broken/3 {
						wantError(t, err, ErrDamaged, cuts[broken].ID.String())
					} else {
						w.expect(c.Time, c)
					}
				}
			}
			if check(); broken >= 3 {
				_, err := Load(ctx, w, newest)
				wantError(t, err, ErrDamaged, "--at")
				_, err = Claim(ctx, w, p, w.options())
				wantError(t, err, ErrDamaged, "--at")
				_, err = NewFollower(w, p).Poll(ctx)
				wantError(t, err, ErrDamaged, cuts[broken].ID.String())
				restorer, _ := w.restore(cuts[broken-1].Time)
				w.expect(newest, restorer.Cut())
				check()
			}
		}
	}
}

func TestHostileCutsAreNeitherWrittenNorRead(t *testing.T) {
	t.Parallel()
	for text, spoil := range map[string]func(c *Cut, p *Partition){
		`"../x" is not a path`:         func(c *Cut, _ *Partition) { c.Files[0].Path = "../x" },
		`"/etc/x" is not a path`:       func(c *Cut, _ *Partition) { c.Files[0].Path = "/etc/x" },
		`"a/../b" is not a path`:       func(c *Cut, _ *Partition) { c.Files[0].Path = "a/../b" },
		"has the mode":                 func(c *Cut, _ *Partition) { c.Files[0].Mode |= fs.ModeSetuid },
		"repeated":                     func(c *Cut, _ *Partition) { c.Files[0] = c.Files[1] },
		`"../t-0" is not the name`:     func(_ *Cut, p *Partition) { p.Name = "../t-0" },
		`"trash" is not the name`:      func(_ *Cut, p *Partition) { p.Name = "trash" },
		"is not a file of":             func(_ *Cut, p *Partition) { p.Files[0].Path = "a/b" },
		"in log directory -1":          func(_ *Cut, p *Partition) { p.LogDir = -1 },
		"follows offset 15":            func(_ *Cut, p *Partition) { p.Segments[0].End = 15 },
		"has 4 of 5 bytes":             func(_ *Cut, p *Partition) { p.Segments[1].SizeBytes = 5 },
		"a size or a duration is -1":   func(_ *Cut, p *Partition) { p.Segments[1].Extents[0].At = -1 },
		"does not fit its object":      func(_ *Cut, p *Partition) { p.Segments[0].TableBytes = 0 },
		"a block table of 99999999 by": func(_ *Cut, p *Partition) { p.Segments[0].TableBytes = 99999999 },
	} {
		w := newWorld(t)
		writer := commitSample(w)
		c := must(Load(ctx, w, newest))
		spoil(c, c.Partitions[0])
		err := writer.Commit(ctx, c)
		if err == nil || len(w.keys(manifestsPrefix)) != 1 {
			t.Fatalf("%s: the cut was written", text)
		}
		wantError(t, err, err, text)
		w.expect(newest, writer.Cut())
	}
}

func TestManifestsOfOtherShapes(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	writer := commitSample(w)
	name, content := writer.last.name, w.content(writer.last.name.key())

	w.overwrite(name.key(), bytes.Replace(content, []byte("kaas-bucket 1"), []byte("kaas-bucket 2"), 1))
	_, err := Load(ctx, w, newest)
	wantError(t, err, errFormat, "use the release that wrote it")

	w.overwrite(manifestName{CutID{name.Term, 2}, 0, true}.key(), content)
	_, err = Load(ctx, w, newest)
	wantError(t, err, ErrDamaged, "it is the manifest "+name.key())

	// A small object may not unpack to more than its chain has left.
	c := *writer.Cut()
	c.Files = []File{{"zeros", 0, make([]byte, 4<<20)}}
	h := header{name: manifestName{CutID{name.Term, 2}, 0, false}, clusterID: "cluster"}
	nearlyFull := *writer.last
	nearlyFull.spentBytes = bucketChainBytes - 1<<20
	_, err = new(decoder).decode(h.name, must(encodeManifest(h, writer.last, &c)), &nearlyFull)
	wantError(t, err, err, "too large")
}

func FuzzManifest(f *testing.F) {
	w := newWorld(f)
	name := commitSample(w).last.name
	unpacker := must(zstd.NewReader(bytes.NewReader(must(unseal(w.content(name.key())))), zstd.WithDecoderConcurrency(1)))
	plain := must(io.ReadAll(unpacker))
	f.Add(plain)
	for i := 0; i < len(plain); i += 3 {
		f.Add(plain[:i])
		f.Add(slices.Concat(plain[:i], []byte{0xfe, 0xff, 0xff, 0x7f}, plain[i+1:]))
	}
	packer := must(zstd.NewWriter(nil,
		zstd.WithWindowSize(bucketWindowBytes), zstd.WithEncoderConcurrency(1)))
	f.Fuzz(func(t *testing.T, plain []byte) {
		m, err := new(decoder).decode(name, seal(packer.EncodeAll(plain, nil)), nil)
		if err != nil {
			return
		}
		again, err := new(decoder).decode(name, must(encodeManifest(m.header, nil, m.cut)), nil)
		if err != nil || !equalCuts(m.cut, again.cut) {
			t.Fatalf("what was read cannot be written: %v", err)
		}
	})
}

func TestCostOfManySegments(t *testing.T) {
	const count = 20_000
	w := newWorld(t)
	writer := w.claim(w.place())
	var segments []*Segment
	for base := range int64(count) {
		segments = append(segments, must(upload(writer, KindSegment, base)))
	}
	testutil.Must(t, writer.Commit(ctx, w.cutOf(segments...)))
	testutil.Must(t, writer.Commit(ctx, w.cutOf(append(segments[1:], must(upload(writer, KindPack, count)))...)))
	if delta := w.content(writer.last.name.key()); len(delta) > 300 {
		t.Errorf("a delta of two segments has %d bytes", len(delta))
	}
	live := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before := live()
	c := must(Load(ctx, w, newest))
	if each := (live() - before) / count; each > 300 {
		t.Errorf("a loaded segment takes %d bytes", each)
	}
	runtime.KeepAlive([]any{c, w, writer, segments})
}
