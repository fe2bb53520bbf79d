package share

import (
	"encoding/base64"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Key names a share partition.
type Key struct {
	Group     string
	TopicID   [16]byte
	Partition int32
}

// String is the key in FindCoordinator, whose hash selects the shard.
func (k Key) String() string {
	return k.Group + ":" + base64.RawURLEncoding.EncodeToString(k.TopicID[:]) + ":" + strconv.Itoa(int(k.Partition))
}

// DeliveryState is what has happened to a record. The numbers are Kafka's.
type DeliveryState int8

// Acquired is never stored: after a restart such a record is in its last stored state.
const (
	Available    DeliveryState = 0
	Acquired     DeliveryState = 1
	Acknowledged DeliveryState = 2
	Archiving    DeliveryState = 3 // on its way to the dead-letter topic
	Archived     DeliveryState = 4
)

// StateBatch is the state of the offsets from First to Last, both included.
type StateBatch struct {
	First, Last   int64
	State         DeliveryState
	DeliveryCount int16
}

// NoOffset is the start offset of a partition from which the group has not fetched yet.
const NoOffset = -1

// FromZero makes Initialize start a partition at 0, unless it has state.
const FromZero = -2

// keepsState reports whether Initialize with this start offset only creates missing state.
func keepsState(startOffset int64) bool { return startOffset == NoOffset || startOffset == FromZero }

// State is the state of a share partition, or a change to it.
type State struct {
	// StateEpoch is set by Initialize. LeaderEpoch is the highest one that Read has seen.
	StateEpoch, LeaderEpoch int32
	// CreatedMs is the time of Initialize. It tells the state from that of an earlier group of the same
	// name, whose epochs may be the same.
	CreatedMs int64
	// StartOffset is the first record that is not finished, or NoOffset.
	StartOffset int64
	// CompleteCount is the number of finished records after StartOffset, or -1 if it is unknown.
	CompleteCount int32
	// Batches of a stored state are sorted, do not overlap, and begin at StartOffset or later.
	Batches []StateBatch
}

// Store keeps the state of share partitions. No method blocks. done is called once, on any goroutine and
// perhaps before the method returns, and must not block. Success means that the change, and all state that
// the answer shows, is committed. Calls for one key take effect in their order, except that Write and
// Summary may pass each other.
//
// A Store retries for a few seconds while its coordinator moves or loads. After that the error is
// COORDINATOR_NOT_AVAILABLE, and the change may have been made or not. Repeating any call is safe.
type Store interface {
	// Initialize replaces the state with an empty one at startOffset. With NoOffset or FromZero it only creates
	// state that is missing, so a topic that returns from the trash keeps its positions. Errors:
	// FENCED_STATE_EPOCH if the stored epoch is higher, UNKNOWN_TOPIC_OR_PARTITION.
	Initialize(key Key, stateEpoch int32, startOffset int64, done func(*kerr.Error))
	// Read gives a leader the state and fences earlier leaders. The caller owns the batches. Errors:
	// INVALID_REQUEST if the partition is not initialized, FENCED_LEADER_EPOCH.
	Read(key Key, leaderEpoch int32, done func(State, *kerr.Error))
	// Write merges a change into the state. The change has the leader's epoch, and StateEpoch and CreatedMs
	// from Read. The start offset never falls. Where batches overlap, the higher delivery count wins, and
	// then the higher DeliveryState. The batches are borrowed until done is called. Errors: those of Read,
	// and FENCED_STATE_EPOCH if the state was initialized again.
	Write(key Key, change State, done func(*kerr.Error))
	// Delete removes the state, if there is any.
	Delete(key Key, done func(*kerr.Error))
	// Summary is the state with at most one batch, which is enough for FirstUnfinished. For a partition that is
	// not initialized, StartOffset is NoOffset and CompleteCount is -1.
	Summary(key Key, done func(State, *kerr.Error))
	// Watch sets the function that is told when Initialize or Delete has replaced the state of a partition
	// that this broker may lead. The leader drops what it has in memory. If it misses the call, its next
	// Write is fenced. replaced runs on any goroutine and must not block.
	Watch(replaced func(Key))
}
