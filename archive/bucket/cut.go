// Package bucket is the format of a cluster's bucket and the protocol of its writers and readers.
// docs/dev/formats/bucket.md describes both.
package bucket

import (
	"cmp"
	"io/fs"
	"iter"
	"slices"
	"time"

	"kaas/codec/batch"
	"kaas/logstore/index"
	"kaas/meta"
)

// Cut is the whole state that a manifest stands for. Successive cuts share partitions, segments and
// contents, so nothing that a cut reaches may be changed once it was committed or loaded.
type Cut struct {
	// ID and ClusterID are set by this package.
	ID        CutID
	ClusterID string

	Time           time.Time // kept to the millisecond
	NodeID         int32     // -1 for a cluster
	NextProducerID int64
	Files          []File // ascending by path; Commit sorts them
	// FilesStaleSinceMs is the time of the last cut that could read the files, or 0 if this one could.
	FilesStaleSinceMs int64
	Partitions        []*Partition // ascending by name; Commit sorts them
}

// File is a small file whose content is in the manifest.
type File struct {
	Path    string
	Mode    fs.FileMode // permission bits only
	Content []byte
}

// Partition is one partition's directory.
type Partition struct {
	Name        string // of the restored directory
	TopicID     meta.UUID
	Index       int32
	LogDir      int
	LeaderEpoch int32
	LogStart    int64
	CleanedTo   int64
	// Acknowledged is the offset below which the records were durable on the volume.
	Acknowledged int64
	// Tiered says that a restore may leave the segment objects in the bucket.
	Tiered bool
	// StaleSinceMs is the time of the last cut that could read the partition, or 0 if this one could.
	StaleSinceMs int64
	StaleReason  string     // for people; code uses State
	Segments     []*Segment // ascending by base offset
	Files        []File     // the leader epochs, and the producer snapshot at the first segment
	// Appended are batches that follow the last segment's.
	Appended []byte
}

// Segment is the start of a .log file, up to the end of a valid batch.
type Segment struct {
	Base, End  int64
	SizeBytes  int64
	ModifiedMs int64
	// Inode and the header of the last batch, at LastAt, tell whether a file still begins with these bytes.
	Inode      uint64
	LastAt     int64
	LastHeader [batch.HeaderBytes]byte // zero without a batch
	// Extents hold the bytes, in order. A segment object is the only extent of its segment.
	Extents []Extent

	// The rest is set only with a segment object, by PutSegment.
	TableBytes, TableCRC uint32
	MaxTimestampMs       int64 // batch.NoTimestamp if no batch has one
	MaxTimestampOffset   int64 // the last offset of the first batch with that timestamp
	Untimed              bool  // a batch has no timestamp
	Aborted              []index.AbortedTxn
}

// Extent is a range of an object that holds consecutive batches of one segment.
type Extent struct {
	Object    ObjectID
	At        int64
	SizeBytes int64
	CRC       uint32 // CRC-32C
}

// Partition returns the partition with this directory name, or nil.
func (c *Cut) Partition(name string) *Partition {
	if i, found := slices.BinarySearchFunc(c.Partitions, name, func(p *Partition, name string) int { return cmp.Compare(p.Name, name) }); found {
		return c.Partitions[i]
	}
	return nil
}

// SizeBytes returns the size of all segments.
func (c *Cut) SizeBytes() (sum int64) {
	for _, p := range c.Partitions {
		for _, s := range p.Segments {
			sum += s.SizeBytes
		}
	}
	return sum
}

// objects yields the object of every extent.
func (c *Cut) objects() iter.Seq[ObjectID] {
	return func(yield func(ObjectID) bool) {
		for _, p := range c.Partitions {
			for _, s := range p.Segments {
				for i := range s.Extents {
					if !yield(s.Extents[i].Object) {
						return
					}
				}
			}
		}
	}
}

// Segment returns the segment with this base offset, or nil.
func (p *Partition) Segment(base int64) *Segment {
	if i, found := slices.BinarySearchFunc(p.Segments, base, func(s *Segment, base int64) int { return cmp.Compare(s.Base, base) }); found {
		return p.Segments[i]
	}
	return nil
}

// End returns the offset after the last segment.
func (p *Partition) End() int64 {
	if len(p.Segments) == 0 {
		return p.LogStart
	}
	return p.Segments[len(p.Segments)-1].End
}
