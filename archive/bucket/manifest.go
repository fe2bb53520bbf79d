package bucket

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"unsafe"

	"github.com/klauspost/compress/zstd"

	"kaas/internal/limits"
	"kaas/logstore/index"
	"kaas/logstore/layout"
)

const (
	// bucketChainBytes bounds a complete manifest and its deltas, both as stored and in memory.
	// It is enough for three million segments.
	bucketChainBytes = 1 << 30
	// bucketWindowBytes is the compression window of a manifest, which a reader has to allocate.
	bucketWindowBytes = 1 << 20
	// bucketTableBytes bounds a block table: 1,300 times what a segment of 1 GiB needs.
	bucketTableBytes = 6 << 20
)

// maxQuantity bounds sizes, positions and ages, so that sums of them cannot overflow.
const maxQuantity = 1 << 50

// header is what a manifest says beside its cut.
type header struct {
	name      manifestName
	clusterID string
	// ageMs is the time since the bucket's first cut. Unlike the time of a cut, it never jumps.
	ageMs int64

	// The rest is only in complete manifests.
	windowMs int64
	// history has the chains that count, oldest first. The last one begins with this manifest.
	history []chain
	// Later cuts of the term name only this cut's objects, those in held, and numbers from nextObject on.
	nextObject uint64
	held       []ObjectID
}

// chain is a complete manifest and the deltas that follow it.
type chain struct {
	start    manifestName
	deltas   int // unknown for the newest chain
	ageMs    int64
	restored bool // it may name objects that the chain before it had dropped
}

// manifest is a decoded manifest.
type manifest struct {
	header
	cut *Cut
	// spentBytes is what its chain has cost to decode so far.
	spentBytes int64
}

func (w *wire) term(t *Term) {
	for _, n := range []*uint32{&t.Restore, &t.RestoreID, &t.Counter, &t.Suffix} {
		number(w, n)
	}
}

func (w *wire) object(id *ObjectID) {
	number(w, &id.Kind)
	w.term(&id.Term)
	if number(w, &id.Number); !id.Kind.valid() {
		w.failf("it names an object of kind %d", id.Kind)
	}
}

func (w *wire) name(n *manifestName) {
	w.term(&n.Term)
	number(w, &n.Number)
	number(w, &n.timeMs)
	w.flag(&n.complete)
}

func (w *wire) quantity(v *int64) {
	if number(w, v); *v < 0 || *v > maxQuantity {
		w.failf("a size or a duration is %d", *v)
	}
}

func (w *wire) header(h *header) {
	w.name(&h.name)
	w.text(&h.clusterID, limits.BucketNameBytes)
	if w.quantity(&h.ageMs); !h.name.complete {
		return
	}
	w.quantity(&h.windowMs)
	var previous chain
	items(w, &h.history, func(c *chain) {
		w.name(&c.start)
		number(w, &c.deltas)
		w.quantity(&c.ageMs)
		w.flag(&c.restored)
		if !c.start.complete || c.start.Compare(previous.start.CutID) <= 0 || c.ageMs < previous.ageMs || c.deltas < 0 {
			w.failf("its history is out of order")
		}
		previous = *c
	})
	if previous.start != h.name {
		w.failf("its history ends with another manifest")
	}
	number(w, &h.nextObject)
	items(w, &h.held, w.object)
}

// codec is the layout of a cut, as the changes to the cut before it.
type codec struct {
	// growInPlace lets reading append to the extents of the cut before, which saves copying them for each
	// delta. Only one successor of a cut may do so.
	growInPlace bool
	// visit, if set, gets each partition that is read, and the cut keeps none of its segments.
	visit func(*Partition)
}

func (k codec) cut(w *wire, old, c *Cut) {
	number(w, &c.NodeID)
	number(w, &c.NextProducerID)
	number(w, &c.FilesStaleSinceMs)
	fileList.edit(w, old.Files, &c.Files)
	sortedList[*Partition]{comparePartitions, equalPartitions, k.partition, unsafe.Sizeof(Partition{})}.edit(w, old.Partitions, &c.Partitions)
}

var fileList = sortedList[File]{compareFiles, equalFiles, fileItem, unsafe.Sizeof(File{})}

func fileItem(w *wire, _ File, f *File) {
	w.text(&f.Path, limits.BucketNameBytes)
	if !filepath.IsLocal(f.Path) || f.Path != filepath.Clean(f.Path) || f.Path == "." || strings.ContainsRune(f.Path, 0) {
		w.failf("%.200q is not a path inside the directory", f.Path)
	}
	if number(w, &f.Mode); f.Mode&^fs.ModePerm != 0 {
		w.failf("%.200q has the mode %v", f.Path, f.Mode)
	}
	w.bytes(&f.Content, limits.BackupFileBytes)
}

func (k codec) partition(w *wire, old *Partition, v **Partition) {
	if w.reading() {
		*v = new(Partition)
	}
	p := *v
	if old == nil {
		old = new(Partition)
	}
	w.text(&p.Name, limits.BucketNameBytes)
	w.fixed(p.TopicID[:])
	number(w, &p.Index)
	number(w, &p.LogDir)
	number(w, &p.LeaderEpoch)
	number(w, &p.LogStart)
	number(w, &p.CleanedTo)
	number(w, &p.Acknowledged)
	w.flag(&p.Tiered)
	number(w, &p.StaleSinceMs)
	if w.reading() {
		w.text(&p.StaleReason, limits.BucketNameBytes)
	} else { // a long message must not stop the backup
		reason := p.StaleReason[:min(len(p.StaleReason), limits.BucketNameBytes)]
		w.text(&reason, 0)
	}
	w.bytes(&p.Appended, limits.BackupFileBytes)
	fileList.edit(w, old.Files, &p.Files)
	sortedList[*Segment]{compareSegments, equalSegments, k.segment, unsafe.Sizeof(Segment{})}.edit(w, old.Segments, &p.Segments)
	if w.reading() && w.err == nil {
		checkPartition(w, p)
		if k.visit != nil {
			k.visit(p)
			p.Segments = nil
		}
	}
}

func checkPartition(w *wire, p *Partition) {
	_, _, isPartition := layout.ParsePartitionDir(p.Name)
	_, isStray := layout.ParseStrayDir(p.Name)
	if !isPartition && !isStray || strings.ContainsAny(p.Name, "/\x00") {
		w.failf("%.200q is not the name of a partition's directory", p.Name)
	}
	if p.Index < 0 || p.LogDir < 0 || p.LogStart < 0 {
		w.failf("%.200q is partition %d in log directory %d and starts at %d", p.Name, p.Index, p.LogDir, p.LogStart)
	}
	for _, f := range p.Files {
		if strings.Contains(f.Path, "/") {
			w.failf("%.200q is not a file of the directory %.200q", f.Path, p.Name)
		}
	}
	var end int64
	for _, s := range p.Segments {
		if s.Base < end || s.End < s.Base {
			w.failf("segment %d of %.200q ends at %d and follows offset %d", s.Base, p.Name, s.End, end)
		}
		end = s.End
	}
}

func (k codec) segment(w *wire, old *Segment, v **Segment) {
	if w.reading() {
		*v = new(Segment)
	}
	s := *v
	number(w, &s.Base)
	number(w, &s.End)
	w.quantity(&s.SizeBytes)
	number(w, &s.ModifiedMs)
	number(w, &s.Inode)
	w.quantity(&s.LastAt)
	w.fixed(s.LastHeader[:])
	number(w, &s.TableBytes)
	number(w, &s.TableCRC)
	number(w, &s.MaxTimestampMs)
	number(w, &s.MaxTimestampOffset)
	w.flag(&s.Untimed)
	items(w, &s.Aborted, func(a *index.AbortedTxn) {
		for _, n := range []*int64{&a.ProducerID, &a.FirstOffset, &a.LastOffset, &a.LastStableOffset} {
			number(w, n)
		}
	})
	var before []Extent
	if old != nil {
		before = old.Extents
	}
	kept := w.count(commonExtents(before, s.Extents), len(before))
	if !w.reading() {
		added := s.Extents[kept:]
		items(w, &added, w.extent)
		return
	}
	if s.Extents = before[:kept:kept]; k.growInPlace && kept == len(before) {
		s.Extents = before
	}
	items(w, &s.Extents, w.extent)
	checkSegment(w, s)
}

func (w *wire) extent(e *Extent) {
	w.object(&e.Object)
	w.quantity(&e.At)
	w.quantity(&e.SizeBytes)
	number(w, &e.CRC)
}

func checkSegment(w *wire, s *Segment) {
	var sum int64
	for i := range s.Extents {
		e := &s.Extents[i]
		sum = min(sum+e.SizeBytes, maxQuantity+1)
		if whole := e.Object.Kind == KindSegment; whole != (s.TableBytes > 0) || whole && (len(s.Extents) > 1 || e.At > 0) {
			w.failf("segment %d does not fit its object %s", s.Base, e.Object.Key())
		}
	}
	if sum != s.SizeBytes || s.LastAt > sum {
		w.failf("segment %d has %d of %d bytes, and its last batch at %d", s.Base, sum, s.SizeBytes, s.LastAt)
	}
	if s.TableBytes > bucketTableBytes || s.TableBytes > 0 && len(s.Extents) == 0 {
		w.failf("segment %d has a block table of %d bytes in %d objects", s.Base, s.TableBytes, len(s.Extents))
	}
}

func commonExtents(a, b []Extent) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

func compareFiles(a, b File) int            { return cmp.Compare(a.Path, b.Path) }
func comparePartitions(a, b *Partition) int { return cmp.Compare(a.Name, b.Name) }
func compareSegments(a, b *Segment) int     { return cmp.Compare(a.Base, b.Base) }

func equalFiles(a, b File) bool {
	return a.Path == b.Path && a.Mode == b.Mode && bytes.Equal(a.Content, b.Content)
}

func equalPartitions(a, b *Partition) bool {
	return a == b || a.Name == b.Name && a.TopicID == b.TopicID && a.Index == b.Index && a.LogDir == b.LogDir &&
		a.LeaderEpoch == b.LeaderEpoch && a.LogStart == b.LogStart && a.CleanedTo == b.CleanedTo && a.Tiered == b.Tiered &&
		a.Acknowledged == b.Acknowledged && a.StaleSinceMs == b.StaleSinceMs && a.StaleReason == b.StaleReason && bytes.Equal(a.Appended, b.Appended) &&
		slices.EqualFunc(a.Files, b.Files, equalFiles) && slices.EqualFunc(a.Segments, b.Segments, equalSegments)
}

func equalSegments(a, b *Segment) bool {
	return a == b || a.Base == b.Base && a.End == b.End && a.SizeBytes == b.SizeBytes && a.ModifiedMs == b.ModifiedMs &&
		a.Inode == b.Inode && a.LastAt == b.LastAt && a.LastHeader == b.LastHeader && a.TableBytes == b.TableBytes &&
		a.TableCRC == b.TableCRC && a.MaxTimestampMs == b.MaxTimestampMs && a.MaxTimestampOffset == b.MaxTimestampOffset &&
		a.Untimed == b.Untimed && slices.Equal(a.Extents, b.Extents) && slices.Equal(a.Aborted, b.Aborted)
}

// encodeManifest returns the object for a cut. before is needed only for a delta.
func encodeManifest(h header, before *manifest, c *Cut) ([]byte, error) {
	var body bytes.Buffer
	packer, err := zstd.NewWriter(&body, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest),
		zstd.WithLowerEncoderMem(true), zstd.WithWindowSize(bucketWindowBytes))
	if err != nil {
		return nil, err
	}
	w, old := &wire{w: bufio.NewWriter(packer)}, new(Cut)
	if !h.name.complete {
		old = before.cut
	}
	w.header(&h)
	codec{}.cut(w, old, c)
	if err := errors.Join(w.err, w.w.Flush(), packer.Close()); err != nil {
		return nil, err
	}
	return seal(body.Bytes()), nil
}

// decoder reads manifests, one at a time.
type decoder struct {
	codec
	headerOnly bool
	unpacker   *zstd.Decoder // has no goroutine, so it needs no Close
}

// decode checks and reads the object with this name. before is needed only for a delta.
func (d *decoder) decode(name manifestName, content []byte, before *manifest) (*manifest, error) {
	body, err := unseal(content)
	if err == nil && d.unpacker == nil {
		d.unpacker, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(bucketWindowBytes))
	}
	if err == nil {
		err = d.unpacker.Reset(bytes.NewReader(body))
	}
	if err != nil {
		return nil, err
	}
	if name.complete || d.headerOnly {
		before = &manifest{cut: new(Cut)}
	}
	w := &wire{r: bufio.NewReader(d.unpacker), budgetBytes: bucketChainBytes - before.spentBytes}
	m := new(manifest)
	if w.header(&m.header); m.name != name {
		w.failf("it is the manifest %s", m.name.key())
	}
	if d.headerOnly {
		return m, w.err
	}
	if !name.complete {
		m.windowMs, m.history = before.windowMs, before.history
		if m.clusterID != before.clusterID || m.ageMs < before.ageMs {
			w.failf("it does not fit the manifest before it")
		}
	}
	m.cut = &Cut{ID: name.CutID, ClusterID: m.clusterID, Time: name.time()}
	d.cut(w, before.cut, m.cut)
	if _, err := w.r.ReadByte(); err != io.EOF {
		w.failf("it does not end after its cut")
	}
	m.spentBytes = bucketChainBytes - w.budgetBytes
	return m, w.err
}
