package limits

import "time"

const (
	// BackupReadBytes is the largest read of a segment, unless one batch is larger.
	BackupReadBytes = 1 << 20
	// BackupProbeBytes is the first read at the end of a log, which mostly finds nothing.
	BackupProbeBytes = 512
	// BackupPassesBeforeHold is how many passes of a cut may see a transaction end before the coordinators
	// are asked to pause. BackupHoldTime bounds the first pause, and BackupHoldInterval separates two.
	BackupPassesBeforeHold = 3
	BackupHoldTime         = 200 * time.Millisecond
	BackupHoldInterval     = time.Second
	// BackupLongestHold bounds the pauses that follow one that was too short. It is far below clients' request timeouts.
	BackupLongestHold = 16 * BackupHoldTime
	// BackupCopiers is how many partitions are copied at once, so that their syncs overlap.
	BackupCopiers = 8
	// BackupNetworkReaders is how many log ends are read at once from a network volume. A shorter
	// round is more likely to see no transaction end.
	BackupNetworkReaders = 64
	// BackupPasses bounds the copying passes before the cut, which end early once a pass has copied
	// less than BackupSmallPassBytes. The cut keeps every segment open that is not copied yet.
	BackupPasses         = 4
	BackupSmallPassBytes = 64 << 20
	// BackupRetryTime is how long files may be missing or unreadable before a backup fails. It covers
	// a move or a compaction on a slow volume. BackupRetryPause separates the attempts.
	BackupRetryTime  = 15 * time.Second
	BackupRetryPause = 20 * time.Millisecond
	// BackupCutTime is how long a backup looks for a consistent cut.
	BackupCutTime = 2 * time.Minute
	// BackupFileBytes bounds a resource file, trash entry or snapshot, and BackupManifestBytes the
	// manifest. Both are held in memory.
	BackupFileBytes     = 256 << 20
	BackupManifestBytes = 2 << 30
	// BackupDirectoryDepth ends a loop of symbolic links below resources/.
	BackupDirectoryDepth = 16
	// BackupProgressInterval is the time between two lines of progress.
	BackupProgressInterval = 5 * time.Second
)
