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

// History is what a ResourceStore knows beyond its lists. Before data without a resource is put
// away, the store is asked whether the lists are complete, and how the resource went.
type History interface {
	// Unreadable is how many files of resources cannot be read or wait for memory. Any of them may
	// hold a resource that no list shows.
	Unreadable() int
	// UnreadablePaths returns the files that could not be read, sorted.
	UnreadablePaths() []string
	// TopicDeleted reports whether a request deleted the topic. The store remembers the latest
	// deletions, also over restarts, so false proves nothing.
	TopicDeleted(id UUID) bool
	// TopicRemoved reports whether the topic's resource went away without a call of Delete, for
	// example with its file, and has not come back.
	TopicRemoved(id UUID) bool
	// MissingBrokerConfigs returns the broker configurations that the store knows to be lacking.
	MissingBrokerConfigs() []MissingBrokerConfig
}

// NoHistory is the History of a store that has no files and remembers nothing.
type NoHistory struct{}

func (NoHistory) Unreadable() int                             { return 0 }
func (NoHistory) UnreadablePaths() []string                   { return nil }
func (NoHistory) TopicDeleted(UUID) bool                      { return false }
func (NoHistory) TopicRemoved(UUID) bool                      { return false }
func (NoHistory) MissingBrokerConfigs() []MissingBrokerConfig { return nil }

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
