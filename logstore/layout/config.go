package layout

import "kaas/codec/batch"

// Config is the effective configuration of one partition, in Kafka's units. meta/config computes it.
type Config struct {
	SegmentBytes         int32
	IndexIntervalBytes   int32
	SegmentIndexBytes    int32
	MaxMessageBytes      int32
	SegmentMs            int64
	SegmentJitterMs      int64
	RetentionMs          int64 // -1: no limit
	RetentionBytes       int64 // -1: no limit
	FlushMessages        int64 // <= 1: the high watermark and acks=all wait for the group commit; larger: relaxed as in Kafka
	FlushMs              int64
	DeleteRetentionMs    int64
	MinCompactionLagMs   int64
	MaxCompactionLagMs   int64
	FileDeleteDelayMs    int64
	TimestampBeforeMaxMs int64
	TimestampAfterMaxMs  int64
	LogAppendTime        bool
	Recode               bool // clients' batches are written in the codec of Encoding (compression.type); false: as they were sent
	Encoding             batch.Encoding
	CleanupDelete        bool
	CleanupCompact       bool
	// MinCleanableDirtyRatio is the share of a log that must be dirty before it is compacted.
	MinCleanableDirtyRatio float64
	// TrustCompressed is compression.validation.enable=false: compressed batches with a plausible header are not decompressed.
	TrustCompressed bool
	// MaxDecompressedBytes bounds one record of a compressed batch (max.decompressed.message.bytes); 0: no limit.
	MaxDecompressedBytes int32

	// RemoteStorage is remote.storage.enable: segments that the bucket has may leave the volume. Without it, those
	// that have left stay readable until retention deletes them.
	RemoteStorage bool
	// RemoteCopyDisable is remote.log.copy.disable: no further segment leaves the volume.
	RemoteCopyDisable bool
	// DeleteRemote moves the log start to the first local segment. It has no effect together with RemoteStorage.
	DeleteRemote        bool
	LocalRetentionMs    int64 // -1: no limit
	LocalRetentionBytes int64 // -1: no limit

	// MirrorFollowing keeps a new partition read-only until it follows its source. From then on,
	// its file kaas-mirror decides.
	MirrorFollowing bool
}

// DefaultConfig returns Kafka's defaults for a topic, except FlushMessages: 1 (every acknowledged write is durable).
func DefaultConfig() Config {
	const never = int64(1<<63 - 1)
	return Config{
		SegmentBytes: 1 << 30, IndexIntervalBytes: 4096, SegmentIndexBytes: 10 << 20, MaxMessageBytes: 1048588,
		SegmentMs: 604800000, RetentionMs: 604800000, RetentionBytes: -1, FlushMessages: 1, FlushMs: never,
		DeleteRetentionMs: 86400000, MaxCompactionLagMs: never, FileDeleteDelayMs: 60000,
		TimestampBeforeMaxMs: never, TimestampAfterMaxMs: 3600000, CleanupDelete: true,
		MinCleanableDirtyRatio: 0.5, LocalRetentionMs: -1, LocalRetentionBytes: -1,
	}
}
