package groupcommit

const (
	// commitDirectBatchBytes: a log whose batches are larger on average syncs its own files on any volume.
	commitDirectBatchBytes = 48 << 10
	// commitZerosBytes: a log that syncs its own files gets zeros behind its end only if its mean commit is this large.
	commitZerosBytes = 512 << 10

	commitJournalEntryBytes = 256 << 10
)

// Sizes follows how much the commits of a log take. It has no lock: its owner's lock guards it.
//
// Deprecated: the store no longer uses it; its commit pipeline decides this.
type Sizes struct {
	meanBytes                  int64
	meanBatchBytes             int32
	largeCommits, largeBatches bool // the two reasons of Direct, as of its last call
}

// Appended notes the size of an append. One very large append among small ones changes little.
func (s *Sizes) Appended(bytes int) {
	s.meanBatchBytes += (int32(min(bytes, 2*commitDirectBatchBytes)) - s.meanBatchBytes) / 4
}

// Direct reports whether the log's usual commit is better made by a sync of its own files: its
// batches are large, or its commits exceed limitBytes. Call it after Large.
//
// A log goes back to the journal only well below both bounds, since each change of the path
// writes some bytes twice.
func (s *Sizes) Direct(limitBytes int64) bool {
	s.largeCommits = exceeds(s.meanBytes, min(limitBytes, commitJournalEntryBytes*3/4), s.largeCommits)
	s.largeBatches = exceeds(int64(s.meanBatchBytes), commitDirectBatchBytes, s.largeBatches)
	return s.largeCommits || s.largeBatches
}

// exceeds lowers the bound for a value that exceeded it the last time.
func exceeds(value, bound int64, exceeded bool) bool {
	if exceeded {
		bound = bound * 2 / 3
	}
	return value > bound
}

// SyncsOften reports whether the log's file is synced after so few bytes that zeros behind its
// end would be a large part of what is written.
func (s *Sizes) SyncsOften() bool {
	return (s.largeCommits || s.largeBatches) && s.meanBytes < commitZerosBytes
}

// Large notes a commit of so many bytes, and says that it is one for the log's own files instead of a journal. So is a small one
// among large ones: the next sync of the files, which is about to come, would write its bytes a second time. One large commit
// among small ones changes nothing for those.
func (s *Sizes) Large(bytes int64) bool {
	const most = commitJournalEntryBytes
	s.meanBytes += (min(bytes, 3*most) - s.meanBytes) / 4
	return bytes > most || s.meanBytes > most*3/4
}
