package observer

import (
	"kaas/broker/served"
	"kaas/codec/batch"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
)

// parseTopic returns the topic of a resource, without partitions. current is what is served, or nil.
//
// A wrong value in a resource must never take data away. So with an error the topic is usable all the
// same: it has the configuration of current, or else the broker's defaults without cleanup.
func (o *Observer) parseTopic(resource *meta.KafkaTopic, current *served.Topic) (*served.Topic, error) {
	t := o.Catalog.NewTopic(resource.Status.TopicName, resource.Status.TopicID)
	parsed, err := config.ParseTopic(o.Config, resource.Status.Config)
	switch {
	case err == nil:
		t.Overrides, t.Config = resource.Status.Config, parsed
		t.CleanupPaused = !t.Internal && (o.cleanupPause != "" || !o.mode.mayClean(resource))
	case current != nil:
		t.Overrides, t.Config = current.Overrides, current.Config
		t.CleanupPaused = current.CleanupPaused
	default:
		t.Config = o.Config.CurrentTopicDefaults()
		t.CleanupPaused = true
	}
	return t, err
}

// configDiffers reports whether the logs of two states of a topic may need different configurations.
func configDiffers(a, b *served.Topic) bool {
	return a.Config != b.Config || a.CleanupPaused != b.CleanupPaused
}

// logConfigOf returns the configuration for the logs of a topic.
func (o *Observer) logConfigOf(t *served.Topic) logstore.Config {
	c := translateConfig(&t.Config)
	if t.CleanupPaused {
		c.CleanupDelete, c.CleanupCompact = false, false
	}
	if t.Name == meta.ShareGroupStateTopic {
		// Retention and compaction would lose state, whatever is configured.
		c.CleanupDelete, c.CleanupCompact = !t.CleanupPaused, false
		c.RetentionMs, c.RetentionBytes = -1, -1
	}
	if o.Config.IsSchemasTopic(t.Name) {
		// Whatever is configured, no schema expires, an acknowledged one is durable, and the largest fits.
		c.CleanupDelete, c.DeleteRemote = false, false
		c.FlushMessages = 1
		c.MaxMessageBytes = meta.SchemasBatchBytes
	}
	if t.CleanupPaused || t.Internal {
		c.RemoteStorage, c.DeleteRemote = false, false
	}
	c.MirrorFollowing = t.Config.MirrorState == config.MirrorFollowing && !t.Internal
	return c
}

// translateConfig returns a topic's configuration in the terms of the log store.
func translateConfig(t *config.Topic) logstore.Config {
	encoding, recode := encodingOf(t)
	localMs, localBytes := t.LocalRetention()
	return logstore.Config{
		SegmentBytes:       t.SegmentBytes,
		SegmentIndexBytes:  t.SegmentIndexBytes,
		SegmentMs:          t.SegmentMs,
		SegmentJitterMs:    t.SegmentJitterMs,
		IndexIntervalBytes: t.IndexIntervalBytes,
		FlushMessages:      t.FlushMessages,
		FlushMs:            t.FlushMs,

		MaxMessageBytes:      t.MaxMessageBytes,
		MaxDecompressedBytes: t.MaxDecompressedBytes,
		TimestampBeforeMaxMs: t.TimestampBeforeMaxMs,
		TimestampAfterMaxMs:  t.TimestampAfterMaxMs,
		LogAppendTime:        t.LogAppendTime,
		Recode:               recode,
		Encoding:             encoding,
		TrustCompressed:      !t.CompressionValidation,

		CleanupDelete:          t.CleanupDelete,
		RetentionMs:            t.RetentionMs,
		RetentionBytes:         t.RetentionBytes,
		FileDeleteDelayMs:      t.FileDeleteDelayMs,
		CleanupCompact:         t.CleanupCompact,
		DeleteRetentionMs:      t.DeleteRetentionMs,
		MinCompactionLagMs:     t.MinCompactionLagMs,
		MaxCompactionLagMs:     t.MaxCompactionLagMs,
		MinCleanableDirtyRatio: t.MinCleanableDirtyRatio,

		RemoteStorage:       t.RemoteStorageEnable,
		RemoteCopyDisable:   t.RemoteLogCopyDisable,
		DeleteRemote:        t.RemoteLogDeleteOnDisable,
		LocalRetentionMs:    localMs,
		LocalRetentionBytes: localBytes,
	}
}

// encodingOf returns the topic's compression.type. recode is false if batches stay as they were sent.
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
	return e, false // "producer"
}
