package layout

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
)

// File and directory names, Kafka's (LogFileUtils.java, LogManager.java) except where marked ours.
const (
	LogSuffix         = ".log"
	IndexSuffix       = ".index"
	TimeIndexSuffix   = ".timeindex"
	TxnIndexSuffix    = ".txnindex"
	SnapshotSuffix    = ".snapshot"
	SumsSuffix        = ".kaas-sums"     // ours: length and checksum of the index files of a sealed segment
	TxnCopySuffix     = ".kaas-txnindex" // ours: what the transaction index begins with, and a checksum
	DeletedSuffix     = ".deleted"
	CleanedSuffix     = ".cleaned"
	SwapSuffix        = ".swap"
	TemporarySuffix   = ".tmp"
	DeleteDirSuffix   = "-delete"
	StrayDirSuffix    = "-stray"
	FutureDirSuffix   = "-future"
	KeptDirSuffix     = "-kept"    // ours: records that a start could not place; never removed
	DamagedSuffix     = ".damaged" // ours: bytes that a recovery took out of a log; never removed
	LockName          = vfs.LockName
	CleanShutdownName = ".kafka_cleanshutdown"
	RecoveryPointName = "recovery-point-offset-checkpoint"
	LogStartName      = "log-start-offset-checkpoint"
	HighWatermarkName = "replication-offset-checkpoint" // Kafka's; neither needed nor touched
	EndStateName      = "kaas-log-end-checkpoint"       // ours: log ends and sizes at a clean stop
	CleanedToName     = "cleaner-offset-checkpoint"
	SpareName         = "kaas-next-" // ours: with a number and TemporarySuffix, the file of the next segment
	// MovedName stands in a directory that is complete and takes the place of another one of the same name. Ours.
	MovedName     = "kaas-moved"
	ResourcesName = "resources" // the resource store's directory
	// LocalResourcesName holds the resource store's own files when resources/ is read-only.
	LocalResourcesName = "resources.local"
	// KubernetesName is the directory with the resource cache of cluster mode.
	KubernetesName = "kaas-kubernetes"
	// InventoryName lists the partitions of a log directory with their topic ids. Ours.
	InventoryName = "kaas-partitions"
	// KafkaMetadataName is the metadata log of an Apache Kafka node.
	KafkaMetadataName = "__cluster_metadata-0"
	// ImportedMetadataName is that log after kaas import kafka, which leaves a file in its place. Ours.
	ImportedMetadataName = "kaas-kafka-metadata"
	// TrashName is the directory with the entries of topics whose manifests were removed. Ours.
	TrashName = "trash"
	// KnownDirsName lists the log directories that hold partitions. Ours.
	KnownDirsName = "kaas-log-directories"
	// ProbeName is the file that tests whether the directory takes writes. Ours.
	ProbeName = "kaas-probe"
	// RepairName is the directory in which repairs keep the originals of what they change. Ours, but not one of
	// OwnNames, which the cleanup of a shared volume removes.
	RepairName = "kaas-repair"
	// SettingsName has the settings that were last in force. Ours.
	SettingsName = "kaas-settings"
	// EarlyAcksName lists the topics whose offsets clients may learn before the commit. Ours.
	EarlyAcksName = "kaas-early-acks"
	// SchemaIDsName is the directory with the highest schema ids. Ours.
	SchemaIDsName = "kaas-schema-ids"
	// RestoreNoteName says when the volume was last restored. Ours.
	RestoreNoteName = "kaas-restored"
	// OriginName says where the log directory was at the last start, which shows a copy. Ours.
	OriginName = "kaas-origin"
	// SupersedesName has the time up to which a restored or converted volume takes the place of the
	// volume that Kubernetes remembers. Ours.
	SupersedesName = "kaas-supersedes"
	// BucketName is the directory in which a volume records its place in a bucket. It is in the home
	// directory, and on a shared volume beside the incarnations. Ours.
	BucketName = "kaas-bucket"
)

// Names in the directory of a partition with remote segments (docs/dev/formats/remote.md).
const (
	// RemoteName lists the segments that are in the bucket only.
	RemoteName = "kaas-remote"
	// RemoteGuardName is there whenever RemoteName may be, and shows its loss. Releases without tiering take it
	// for an unreadable compacted segment and keep the partition offline.
	RemoteGuardName = "09223372036854775807" + LogSuffix + SwapSuffix
)

// OwnNames are entries of a log directory that are not partitions and need no remark.
var OwnNames = map[string]bool{
	OriginName: true, vfs.MarkName: true, LockName: true, checkpoint.MetaName: true, CleanShutdownName: true, RecoveryPointName: true, LogStartName: true,
	HighWatermarkName: true, EndStateName: true, checkpoint.ProducerIDsName: true, ResourcesName: true, TrashName: true,
	CleanedToName: true, journal.Names[0]: true, journal.Names[1]: true, "bootstrap.checkpoint": true, KnownDirsName: true, ProbeName: true,
	LocalResourcesName: true, InventoryName: true, KubernetesName: true, IncomingName: true, FenceName: true, SizesName: true,
	EarlyAcksName: true, KafkaMetadataName: true, ImportedMetadataName: true, SupersedesName: true, RestoreNoteName: true,
	SettingsName: true, SchemaIDsName: true, journal.SummariesName: true,
}

// SegmentFile is <dir>/<20 digits><suffix>.
func SegmentFile(dir string, baseOffset int64, suffix string) string {
	return filepath.Join(dir, fmt.Sprintf("%020d%s", baseOffset, suffix))
}

// ParseSegmentFile splits a file name into base offset and suffix (with its dot). A leader epoch in the name
// (<base offset>.<epoch>.log) is part of the suffix.
func ParseSegmentFile(name string) (baseOffset int64, suffix string, ok bool) {
	digits, _, found := strings.Cut(name, ".")
	if !found || len(digits) != 20 {
		return 0, "", false
	}
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || n < 0 {
		return 0, "", false
	}
	return n, name[len(digits):], true
}

// DamagedFile is <dir>/<from>.<to>.<checksum>.damaged, for set-aside bytes that held the offsets [from, to).
func DamagedFile(dir string, from, to int64, sum uint32) string {
	return SegmentFile(dir, from, fmt.Sprintf(".%d.%08x%s", to, sum, DamagedSuffix))
}

// ParseDamagedFile reads the offsets from a name that DamagedFile made.
func ParseDamagedFile(name string) (from, to int64, ok bool) {
	from, suffix, ok := ParseSegmentFile(name)
	parts := strings.Split(suffix, ".")
	if !ok || len(parts) != 4 || "."+parts[3] != DamagedSuffix {
		return 0, 0, false
	}
	to, err := strconv.ParseInt(parts[1], 10, 64)
	return from, to, err == nil
}

// StraySwapFile is <dir>/<base>.swap.<checksum>.damaged, for a swap file that was set aside. It stands for no offsets of the log.
func StraySwapFile(dir string, baseOffset int64, sum uint32) string {
	return SegmentFile(dir, baseOffset, fmt.Sprintf("%s.%08x%s", SwapSuffix, sum, DamagedSuffix))
}

// IsSetAside reports whether DamagedFile or StraySwapFile has made a name.
func IsSetAside(name string) bool {
	_, suffix, _ := ParseSegmentFile(name)
	_, _, damaged := ParseDamagedFile(name)
	return damaged || strings.HasPrefix(suffix, SwapSuffix+".") && strings.HasSuffix(suffix, DamagedSuffix)
}

// PartitionDir is the name of a partition's directory.
func PartitionDir(topic string, partition int32) string {
	return topic + "-" + strconv.Itoa(int(partition))
}

const maxTopicNameBytes = 249

// ParsePartitionDir accepts what PartitionDir makes of a legal topic name, and nothing else.
func ParsePartitionDir(name string) (topic string, partition int32, ok bool) {
	dash := strings.LastIndexByte(name, '-')
	if dash <= 0 || dash > maxTopicNameBytes {
		return "", 0, false
	}
	n, err := strconv.ParseInt(name[dash+1:], 10, 32)
	if err != nil || n < 0 || strconv.FormatInt(n, 10) != name[dash+1:] {
		return "", 0, false
	}
	topic = name[:dash]
	if topic == "." || topic == ".." {
		return "", 0, false
	}
	for _, c := range []byte(topic) {
		if !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '.' || c == '_' || c == '-') {
			return "", 0, false
		}
	}
	return topic, int32(n), true
}

// AsideDir is the name that a directory gets when it is set aside: Kafka's <topic>-<partition>.<32 hex>-delete, with the
// topic shortened where the name would be longer than a file system allows.
func AsideDir(topic string, partition int32, unique [16]byte, suffix string) string {
	tail := fmt.Sprintf("-%d.%x%s", partition, unique, suffix)
	return topic[:min(len(topic), maxFileNameBytes-len(tail))] + tail
}

// IsAsideDir reports whether AsideDir, or Kafka, can have made a name with this suffix. Other names that
// end with it, such as "backup.do-not-delete", are not ours to remove.
func IsAsideDir(name, suffix string) bool {
	name, found := strings.CutSuffix(name, suffix)
	dot := strings.LastIndexByte(name, '.')
	if !found || dot < 0 || len(name)-dot-1 != 32 || strings.Trim(name[dot+1:], "0123456789abcdef") != "" {
		return false
	}
	_, _, ok := ParsePartitionDir(name[:dot])
	return ok
}

// ParseFutureDir reads the name that AsideDir gave the copy of a partition; false also where the topic was shortened.
func ParseFutureDir(name string) (topic string, partition int32, ok bool) {
	name, found := strings.CutSuffix(name, FutureDirSuffix)
	dot := strings.LastIndexByte(name, '.')
	if !found || dot < 0 || len(name)-dot-1 != 32 || len(name)+len(FutureDirSuffix) >= maxFileNameBytes {
		return "", 0, false
	}
	return ParsePartitionDir(name[:dot])
}

// StrayStem is what stands before the dot in the name of a partition that was set aside. Long topics may share one.
func StrayStem(topic string, partition int32) string {
	stem, _ := ParseStrayDir(AsideDir(topic, partition, [16]byte{}, StrayDirSuffix))
	return stem
}

// ParseStrayDir takes the stem from the name that AsideDir, or Kafka, gave a partition that was set aside.
func ParseStrayDir(name string) (stem string, ok bool) {
	name, found := strings.CutSuffix(name, StrayDirSuffix)
	dot := strings.LastIndexByte(name, '.')
	if !found || dot < 0 || len(name)-dot-1 != 32 {
		return "", false
	}
	return name[:dot], true
}

const maxFileNameBytes = 255

// SegmentSuffixes are the files of a segment. The log goes last: while it has its name, so have the others.
var SegmentSuffixes = []string{SumsSuffix, TxnCopySuffix, TxnIndexSuffix, TimeIndexSuffix, IndexSuffix, LogSuffix}
