package meta

import "time"

// CommittedOffset is the position of one group in one partition of a topic.
type CommittedOffset struct {
	Group       string
	Partition   int32
	Offset      int64
	LeaderEpoch int32
	Metadata    string
	// ShareState is set if the group is a share group, whose start offset is Offset. It is the value of a
	// snapshot record of __share_group_state.
	ShareState string
}

// RemovalHistory is a ResourceStore that knows which resources went away without a call of Delete, for
// example because their files were removed. TopicHistory.TopicDeleted is false for such topics.
type RemovalHistory interface {
	// TopicRemoved reports whether the resource of this topic id went away and has not come back.
	TopicRemoved(id UUID) bool
	// MissingBrokerConfigs returns the broker configurations that the store knows to be lacking.
	MissingBrokerConfigs() []MissingBrokerConfig
}

// MissingBrokerConfig is a KafkaBrokerConfig whose file was removed, or cannot be read and never was.
type MissingBrokerConfig struct {
	// Source names the resource or the file.
	Source string
	// Config is what was in force, and Since is when the file went away. Both are zero for an unreadable file.
	Config map[string]string
	Since  time.Time
	// Lost is set if nobody is known to have deleted it, as after a rebuild of Kubernetes.
	Lost bool
}
