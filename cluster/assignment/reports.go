package assignment

import "time"

// ActivityKind is also the reason of the Event that the operator makes of an activity.
type ActivityKind string

// The kinds of activity.
const (
	// FailoverActivity says that the broker, as the controller, has declared others dead.
	FailoverActivity ActivityKind = "Failover"
	// TakeoverActivity says that it has taken over partitions of dead brokers.
	TakeoverActivity ActivityKind = "Takeover"
	// MoveActivity says that it has moved partitions to other brokers.
	MoveActivity ActivityKind = "Move"
)

// BackupStatus is a broker's view of the continuous backup. Only the broker that is Active knows more than the URL.
type BackupStatus struct {
	URL     string    `json:"url"`
	Active  bool      `json:"active,omitempty"`
	LastCut time.Time `json:"lastCut,omitzero"`
	Reason  string    `json:"reason,omitempty"`
	// Message says what is wrong, and is empty if nothing is.
	Message string `json:"message,omitempty"`
}

// Placement is the controller's summary of the assignment, for the operator, which never sees the volume.
type Placement struct {
	Controller int32 `json:"controller"`
	Partitions int32 `json:"partitions"`
	// Leaderless counts the partitions that have lost their leader, unlike those that are new.
	Leaderless int32 `json:"leaderless,omitempty"`
	// Led counts the partitions by the node that leads them.
	Led     map[int32]int32      `json:"led,omitempty"`
	Volumes map[string]VolumeUse `json:"volumes,omitempty"`
	// Topics counts partitions by topic id and volume; those without a volume are under "". It lists
	// a topic if the pool has several volumes or the topic names some, up to a bound.
	Topics map[string]map[string]int32 `json:"topics,omitempty"`
}

// VolumeUse counts the partitions on a volume and the running brokers that have it.
type VolumeUse struct {
	Partitions int32 `json:"partitions"`
	Brokers    int32 `json:"brokers"`
}
