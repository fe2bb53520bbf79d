package limits

import "time"

const (
	// ArchiveInterval is the time between two rounds if nobody has said it.
	ArchiveInterval = 10 * time.Second
	// ArchivePackBytes is the size of a pack, unless one batch is larger. At 10 MB/s a day has 60,000 packs.
	// ArchivePackUploads are sent at once while one more is filled, which bounds a round's memory.
	ArchivePackBytes   = 16 << 20
	ArchivePackUploads = 3
	// ArchiveGatherRounds is how many rounds a segment's bytes stay in packs: an hour at the default
	// interval. It bounds the extents of a segment and the requests of a restore.
	ArchiveGatherRounds = 360
	// ArchiveUploads is how many segments and chunks are sent at once beside the rounds, and
	// ArchiveGatherers for how many partitions. Small objects cost a round trip each.
	ArchiveUploads   = 8
	ArchiveGatherers = 8
	// ArchiveDirectBytes is the size from which a partition's first upload runs beside the rounds.
	ArchiveDirectBytes = 1 << 20
	// ArchiveQuietRounds is how many rounds a first upload may take before incomplete cuts record its progress.
	ArchiveQuietRounds = 3
	// ArchivePatience is how long a partition that cannot be read holds up the cuts before it is marked stale.
	// It covers a move. ArchiveRetryPause is the longest pause between two attempts.
	ArchivePatience   = 5 * time.Second
	ArchiveRetryPause = 500 * time.Millisecond
	// ArchiveBusyInterval is how often kaas backup shows a running archiver that it is at work.
	// After ArchiveBusyTimeout without a sign, the archiver claims the bucket back.
	ArchiveBusyInterval = time.Second
	ArchiveBusyTimeout  = 10 * time.Second
	// ArchiveBackoffRounds is the longest pause after failed rounds, in intervals.
	ArchiveBackoffRounds = 3
	// ArchiveDescriptorShare is the part of the process's descriptors that keep segments open between a
	// cut and its upload. The log store may use five eighths.
	ArchiveDescriptorShare = 16
	// ArchiveStampTime is the coarsest resolution of a directory's times. A later change gets another stamp.
	ArchiveStampTime = 2 * time.Second
	// ArchiveNoteTime is how long the volume remembers a purged topic, for a
	// bucket that gets only an occasional backup.
	ArchiveNoteTime = 400 * 24 * time.Hour
)
