package admin

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/logstore"
)

// DescribeLogDirs, key 35, v1 to v5.
//
// The data directories of this broker, what each partition takes, and (v4,
// KIP-827) what the volume has and has left. Null topics: all partitions; an
// empty list: the directories alone.
//
//	v2     flexible
//	v3     error code of the whole reply
//	v4     total and usable bytes
//	v5     cordoned directories, of which there are none
//
// Shapes: Kafka's ReplicaManager.describeLogDirs.
func (a *Admin) describeLogDirsAPI() codec.API {
	return codec.API{
		Key: 35, Name: "DescribeLogDirs", MinVersion: 1, MaxVersion: 5, Class: codec.Pool,
		Handle: codec.Decoded(a.describeLogDirs), Refuse: refusing(refuseDescribeLogDirs),
		Note: "data directories, partition sizes, free space",
	}
}

// logDirPartitionBytes is what a partition takes on its way into a response.
const logDirPartitionBytes = 192

func refuseDescribeLogDirs(_ *kmsg.DescribeLogDirsRequest, response *kmsg.DescribeLogDirsResponse, errorCode int16, throttleMs int32) {
	response.ThrottleMillis, response.ErrorCode = throttleMs, errorCode
}

func (a *Admin) describeLogDirs(r *codec.Request, request *kmsg.DescribeLogDirsRequest) {
	response := request.ResponseKind().(*kmsg.DescribeLogDirsResponse)
	if !a.allowedCluster(r, auth.OperationDescribe) {
		response.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		r.Respond(response)
		return
	}
	all := a.Logs.All()
	if !r.Need(int64(len(all)) * logDirPartitionBytes) {
		return
	}
	byDir, arriving := make(map[string][]*logstore.Partition), make(map[string][]*logstore.Partition)
	wanted := wantedPartitions(request.Topics)
	for _, partition := range all {
		if request.Topics == nil || wanted[topicPartition{partition.Topic, partition.ID}] {
			byDir[partition.Dir().Path] = append(byDir[partition.Dir().Path], partition)
			if dir, _, _ := partition.Future(); dir != "" {
				arriving[dir] = append(arriving[dir], partition)
			}
		}
	}
	for _, dir := range a.Logs.Dirs() {
		answer := kmsg.NewDescribeLogDirsResponseDir()
		answer.Dir = a.configuredDir(dir)
		answer.TotalBytes, answer.UsableBytes = -1, -1
		total, usable, err := a.Logs.Usage(dir)
		if err == nil {
			answer.TotalBytes, answer.UsableBytes = total, usable
		} else if !a.Config.Dev {
			a.Logger.Warn("cannot determine the free space of a log directory", "dir", dir, "error", err)
			answer.ErrorCode = kerr.KafkaStorageError.Code
		}
		answer.Topics = append(describedPartitions(byDir[dir], false), describedPartitions(arriving[dir], true)...)
		response.Dirs = append(response.Dirs, answer)
	}
	r.Respond(response)
}

// configuredDir returns the absolute path by which clients know a directory of the log store.
func (a *Admin) configuredDir(dir string) string {
	dir = a.placement().volumeOf(dir)
	absolute, err := filepath.Abs(dir)
	if err != nil || a.Config.Dev { // in memory it is a name and no path
		return dir
	}
	return absolute
}

type topicPartition struct {
	topic     string
	partition int32
}

func wantedPartitions(topics []kmsg.DescribeLogDirsRequestTopic) map[topicPartition]bool {
	wanted := map[topicPartition]bool{}
	for i := range topics {
		for _, partition := range topics[i].Partitions {
			wanted[topicPartition{topics[i].Topic, partition}] = true
		}
	}
	return wanted
}

// describedPartitions groups by topic, in order. future: the copies of partitions
// that are being moved (KIP-113); a topic may stand in both lists.
func describedPartitions(partitions []*logstore.Partition, future bool) []kmsg.DescribeLogDirsResponseDirTopic {
	slices.SortFunc(partitions, func(a, b *logstore.Partition) int {
		if order := strings.Compare(a.Topic, b.Topic); order != 0 {
			return order
		}
		return int(a.ID) - int(b.ID)
	})
	var topics []kmsg.DescribeLogDirsResponseDirTopic
	for _, partition := range partitions {
		if len(topics) == 0 || topics[len(topics)-1].Topic != partition.Topic {
			topic := kmsg.NewDescribeLogDirsResponseDirTopic()
			topic.Topic = partition.Topic
			topics = append(topics, topic)
		}
		described := kmsg.NewDescribeLogDirsResponseDirTopicPartition()
		described.Partition, described.Size = partition.ID, partition.SizeBytes()
		if future {
			_, copied, end := partition.Future()
			described.IsFuture, described.Size, described.OffsetLag = true, copied, max(partition.LogEndOffset()-end, 0)
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, described)
	}
	return topics
}
