package recovery

import (
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/producer"
	"kaas/logstore/remotelog"
)

// Result is the log that a recovery has found.
type Result struct {
	Dir      string
	TopicID  [16]byte   // zero: partition.metadata is missing or damaged
	Segments []*Segment // not empty
	Seals    []Seal

	LogStart, EndOffset int64
	RecoveryPoint       int64
	CleanedTo           int64 // -1: nothing was cleaned
	RecordedStart       int64 // the log start that stands in the directory itself
	// StartRaised says that the log starts later than it was known to.
	StartRaised bool

	Producers *producer.States
	Epochs    checkpoint.Epochs
	Mirror    *checkpoint.Mirror // nil unless the partition has followed a source
	Gaps      Gaps

	// Remote has the segments from LogStart to the first local one, or is nil. If RemoteLost is
	// set, those offsets cannot be read until kaas-remote is rebuilt.
	Remote     *remotelog.File
	RemoteLost error

	// Damaged has the base offsets of the sealed segments whose end cannot be read. HasDamageFile
	// says that the directory lists earlier findings.
	Damaged       []int64
	HasDamageFile bool

	// Stopped says that the last holder has recorded a clean stop or a release.
	Stopped bool
	// DirUnsynced says that the name of a file is not durable yet.
	DirUnsynced bool
	// Unwritten are the last batches of the log, if a full volume has kept them out of the file.
	Unwritten *journal.UnwrittenError
	// Replayed are the last batches of the log, if they are in its file but durable only in the
	// journal. The directory may then need a sync before the recovery point moves.
	Replayed *journal.Replayed
	// UnrecordedLoss are lost offsets that a full volume has kept out of kaas-lost.
	UnrecordedLoss checkpoint.LostRange
}

// Active is the newest segment.
func (r *Result) Active() *Segment { return r.Segments[len(r.Segments)-1] }

// Stats count the work of a recovery.
type Stats struct {
	ScannedBytes, CutBytes int64
	SetAsideBytes          int64 // went into .damaged files
	Losses                 int64 // ranges of lost offsets
	SnapshotBytes          int   // of the complete snapshots in Result.Seals
}

// Segment is one .log file.
type Segment struct {
	BaseOffset, SizeBytes, EndOffset int64
	CreatedMs                        int64
	Sealed                           bool
	Linked                           bool // its files came from another store by hard links

	Index                          *index.Writable // nil: the index files are valid
	Sums                           *index.Sums     // of an active segment's indexes; nil: not known
	SinceIndexBytes                int64
	MaxTimestampMs, MaxTimestampAt int64 // UnknownTimestamp: see the time index

	HasTxnIndex bool
	Aborted     *[]index.AbortedTxn // nil: they are in the files
	// StoredAborted is the length of an Aborted that was checked and then left to the files.
	StoredAborted int
	// TxnMissing counts the newest entries of Aborted that a full disk has kept out of the file.
	TxnMissing int

	dir        string
	hasTxnCopy bool
	scanned    bool               // the scan has set EndOffset
	zerosCut   bool               // zeros after its end were cut
	file       vfs.File           // nil while it is closed
	fileIndex  *index.Writable    // the content of the index files, once they were read
	expected   *vfs.ExpectedBytes // the batches to read back; nil: the scan has not read it
}

func (g *Segment) path(suffix string) string { return layout.SegmentFile(g.dir, g.BaseOffset, suffix) }

// UnknownTimestamp means that a largest timestamp was not looked up.
const UnknownTimestamp = int64(-2)

// Seal is a sealed segment whose index files or producer snapshot have yet to be written.
type Seal struct {
	Segment        *Segment
	Snapshot       []byte // nil: none to write
	SnapshotOffset int64
}
