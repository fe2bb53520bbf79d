// Package report is what a broker says about mirroring, for the command line, the console, the
// metrics and the other brokers.
//
// A broker returns its Report as JSON in the read-only key mirror.status of DescribeConfigs, but
// only to a request that names the key. Fields may be added. None may change its meaning.
package report

// Key is the name of the broker configuration entry that holds the report.
const Key = "mirror.status"

// Report is one broker's part of the state of mirroring.
type Report struct {
	Broker int32 `json:"broker"`
	// Source is the source's bootstrap servers. It is empty without mirror.source.config.
	Source string `json:"source,omitempty"`
	// Problem says why this broker can copy nothing, such as a wrong address or login.
	Problem string `json:"problem,omitempty"`
	// Refusal says why this broker must not begin to mirror a topic.
	Refusal string `json:"refusal,omitempty"`
	// Sync is set by the one broker that copies topics, configuration and group offsets.
	Sync *Sync `json:"sync,omitempty"`
	// Partitions are the mirrored ones that this broker leads, ordered by topic and index.
	Partitions []Partition `json:"partitions,omitempty"`
}

// Sync is the state of the copy of topics, configuration and group offsets.
type Sync struct {
	// Problems are about single topics and groups. Each is a sentence that names its subject.
	Problems []string `json:"problems,omitempty"`
	// Incomplete are the topics that Problems are about, including those left out of that list.
	Incomplete []string `json:"incomplete,omitempty"`
	// Warnings are about settings, ids and offsets of the source that are left out. They stop nothing.
	Warnings []string `json:"warnings,omitempty"`
	// Groups is the number of groups that have offsets in topics that are following.
	Groups int `json:"groups"`
	// GroupsAgeMs is how long ago the last copy of all group offsets began that had no error.
	// It is -1 before the first.
	GroupsAgeMs int64 `json:"groupsAgeMs"`
	// GroupsProblem says why the last copy of group offsets was incomplete.
	GroupsProblem string `json:"groupsProblem,omitempty"`
	// GroupsAhead names, by topic, some of the groups that may skip records after a promotion.
	// It is from the same copy as GroupsAgeMs.
	GroupsAhead map[string][]string `json:"groupsAhead,omitempty"`
}

// State is what a mirrored partition is doing.
type State string

// The states. Only a promoted partition accepts writes.
const (
	// Following copies records. It has a Reason if it keeps records that the source has lost.
	Following State = "following"
	// Waiting cannot copy at the moment, and retries. It has a Reason, unless Report.Problem is set.
	Waiting State = "waiting"
	// Stopped copies nothing until somebody acts. Reason says what to do.
	Stopped State = "stopped"
	// Promoting has been told to become writable, and has not finished.
	Promoting State = "promoting"
	// Promoted accepts writes, and never copies again. It has a Reason if it may lack records of the
	// source that LeftBehind does not count.
	Promoted State = "promoted"
)

// NotCompared is the Reason of a promoted partition until the source has been asked about it.
const NotCompared = "it has not been compared with the source yet"

// States lists all of them.
var States = []State{Following, Waiting, Stopped, Promoting, Promoted}

// Partition is the state of one mirrored partition.
type Partition struct {
	Topic  string `json:"topic"`
	Index  int32  `json:"partition"`
	State  State  `json:"state"`
	Reason string `json:"reason,omitempty"`
	// SourceTopicID is empty until the partition has begun to follow.
	SourceTopicID string `json:"sourceTopicId,omitempty"`
	// SourceCluster is the id of the cluster that it was copied from. It is set with SourceTopicID.
	SourceCluster string `json:"sourceCluster,omitempty"`
	// End is the local high watermark.
	End int64 `json:"end"`
	// SourceEnd is the source's high watermark at the last contact, or -1 if there was none.
	SourceEnd int64 `json:"sourceEnd"`
	// ContactAgeMs is the age of the source's last response for the partition, or -1.
	ContactAgeMs int64 `json:"contactAgeMs"`
	// BehindMs is how long ago the copy last had all that the source had, but at most how long
	// this broker has led the partition. It is 0 after the promotion.
	BehindMs int64 `json:"behindMs"`
	// OpenTransactions counts the source's transactions that are open in the copy.
	OpenTransactions int `json:"openTransactions,omitempty"`
	// SkippedOffsets counts the offsets that the source deleted before they could be copied.
	// Those that were gone when the copy began do not count.
	SkippedOffsets int64 `json:"skippedOffsets,omitempty"`
	// PromotedAt is the offset at which the copy ended. It has a meaning only in the state Promoted.
	PromotedAt int64 `json:"promotedAt,omitempty"`
	// Aborted are the transactions that the promotion has aborted.
	Aborted []Transaction `json:"aborted,omitempty"`
}

// Transaction is one of the source's transactions.
type Transaction struct {
	ProducerID  int64 `json:"producerId"`
	FirstOffset int64 `json:"firstOffset"`
}

// Lag is the number of offsets that the copy lacked at the last contact, or -1 if that is not
// known. It is 0 after a promotion, unless that has a Reason.
func (p *Partition) Lag() int64 {
	switch {
	case p.State == Promoted && p.Reason != "":
		return -1
	case p.State == Promoted:
		return 0
	case p.SourceEnd < 0:
		return -1
	}
	return max(p.SourceEnd-p.End, 0)
}

// LeftBehind is the number of offsets that the source has beyond the promotion: a forced promotion
// has lost them, or a producer still writes to the source.
func (p *Partition) LeftBehind() int64 {
	if p.State != Promoted {
		return 0
	}
	return max(p.SourceEnd-p.PromotedAt, 0)
}
