package limits

import "time"

// The assignment log and the shared volume.
const (
	// AssignmentTopicPartitions bounds the memory that one topic of an entry can ask for.
	AssignmentTopicPartitions = 1 << 24
	// AssignmentEntryBytes bounds an entry. A partition takes about 13 bytes, and a topic 100.
	AssignmentEntryBytes = 256 << 20
	// AssignmentReserveFiles entries of up to AssignmentReserveFileBytes fit on a full volume.
	AssignmentReserveFiles     = 32
	AssignmentReserveFileBytes = 8 << 10
	// AssignmentWarningInterval limits the warnings about a volume that fails or is missing.
	AssignmentWarningInterval = 10 * time.Second
)
