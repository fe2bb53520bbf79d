package limits

import "time"

const (
	// BackupReadBytes is the largest read of a segment, unless one batch is larger.
	BackupReadBytes = 1 << 20
	// BackupHoldTime bounds the first pause that a cut asks of the transaction coordinators.
	BackupHoldTime = 200 * time.Millisecond
	// BackupCutTime is how long a backup looks for a consistent cut.
	BackupCutTime = 2 * time.Minute
	// BackupFileBytes bounds a resource file, trash entry or snapshot, which is held in memory.
	BackupFileBytes = 256 << 20
)
