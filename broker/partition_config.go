package broker

import (
	"kaas/codec/batch"
	"kaas/logstore"
	"kaas/meta/config"
)

// partitionConfig is a topic's configuration in the log store's terms.
func partitionConfig(t *config.Topic) logstore.Config {
	encoding, recode := encodingOf(t)
	localMs, localBytes := t.LocalRetention()
	return logstore.Config{
		SegmentBytes: t.SegmentBytes, IndexIntervalBytes: t.IndexIntervalBytes, SegmentIndexBytes: t.SegmentIndexBytes,
		MaxMessageBytes: t.MaxMessageBytes, SegmentMs: t.SegmentMs, SegmentJitterMs: t.SegmentJitterMs,
		RetentionMs: t.RetentionMs, RetentionBytes: t.RetentionBytes, FlushMessages: t.FlushMessages, FlushMs: t.FlushMs,
		DeleteRetentionMs: t.DeleteRetentionMs, MinCompactionLagMs: t.MinCompactionLagMs, MaxCompactionLagMs: t.MaxCompactionLagMs,
		FileDeleteDelayMs: t.FileDeleteDelayMs, TimestampBeforeMaxMs: t.TimestampBeforeMaxMs, TimestampAfterMaxMs: t.TimestampAfterMaxMs,
		LogAppendTime: t.LogAppendTime, Recode: recode, Encoding: encoding,
		CleanupDelete: t.CleanupDelete, CleanupCompact: t.CleanupCompact, MinCleanableDirtyRatio: t.MinCleanableDirtyRatio,
		TrustCompressed: !t.CompressionValidation, MaxDecompressedBytes: t.MaxDecompressedBytes,
		RemoteStorage: t.RemoteStorageEnable, RemoteCopyDisable: t.RemoteLogCopyDisable, DeleteRemote: t.RemoteLogDeleteOnDisable,
		LocalRetentionMs: localMs, LocalRetentionBytes: localBytes,
	}
}

// encodingOf is the topic's compression.type; false: batches stay as they were sent.
func encodingOf(t *config.Topic) (e batch.Encoding, recode bool) {
	switch t.CompressionType {
	case "uncompressed":
		return batch.None.Encoding(), true
	case "gzip":
		return batch.Encoding{Codec: batch.Gzip, Level: int(t.CompressionGzipLevel)}, true
	case "snappy":
		return batch.Snappy.Encoding(), true
	case "lz4":
		return batch.Encoding{Codec: batch.LZ4, Level: int(t.CompressionLz4Level)}, true
	case "zstd":
		return batch.Encoding{Codec: batch.Zstd, Level: int(t.CompressionZstdLevel)}, true
	}
	return e, false // producer
}
