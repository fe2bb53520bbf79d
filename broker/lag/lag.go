// Package lag computes how far consumer groups are behind, in offsets and in seconds.
//
// A group's coordinator knows the committed offsets. A partition's leader knows the high watermark and
// the time of the first unread record. Resolve joins the two, and Reader is the leader's side. Nothing
// here runs between snapshots or takes a partition's lock.
package lag

import (
	"cmp"
	"slices"
	"strings"

	"kaas/broker/lag/lagrule"
	"kaas/meta"
)

// Unknown stands for a value whose source did not answer in time.
const Unknown = -1

// Group is one consumer group at one moment.
type Group struct {
	ID string
	// Protocol is "classic", "consumer", "share" or "streams".
	Protocol string
	State    string
	Members  int
	// Partitions are those of the topics that the group reads, sorted by topic and number.
	Partitions []Partition
	// Cut says that some without a committed offset are left out.
	Cut bool `json:",omitempty"`
}

// AddUncommitted adds up to room partitions that count without a committed offset, and returns their
// number. find returns nil for a topic that does not exist.
func (g *Group) AddUncommitted(consumed []string, find func(name string) *meta.Topic, room int) (added int) {
	topics := lagrule.Topics{}
	for _, p := range g.Partitions {
		topics.AddOffset(p.Topic, p.Partition)
	}
	for _, name := range consumed {
		topics.AddConsumed(name)
	}
	size := func(name string) int {
		if t := find(name); t != nil {
			return len(t.Partitions)
		}
		return 0
	}
	for name, partition := range topics.Uncommitted(g.Protocol, size) {
		if added == room {
			g.Cut = true
			break
		}
		g.Partitions = append(g.Partitions, Partition{Topic: name, TopicID: find(name).ID, Partition: partition, Committed: lagrule.NoOffset})
		added++
	}
	return added
}

// Partition is a group's lag in one partition.
type Partition struct {
	Topic     string
	TopicID   meta.UUID
	Partition int32
	// Committed may be lagrule.NoOffset. It is a share group's first unfinished offset, and Completed
	// counts its finished records after that.
	Committed int64
	Completed int32
	// HighWatermark and Offsets are Unknown if the partition has no leader that answers.
	HighWatermark, Offsets int64
	// Seconds is the age of the batch with the first unread record: 0 without one, or Unknown.
	// Transaction markers and aborted records do not count here, but they do in Offsets, as in Kafka.
	Seconds float64
}

// Position is a committed offset in a partition, or lagrule.NoOffset.
type Position struct {
	TopicID   meta.UUID
	Partition int32
	Offset    int64
}

// Backlog is what a partition's leader knows about the records from a Position on.
type Backlog struct {
	// HighWatermark may be Unknown.
	HighWatermark int64
	// AgeMs is by the leader's clock. It is 0 if no record is unread, and may be Unknown.
	AgeMs int64
	// GapOffsets are those up to the high watermark that are no lag, by lagrule.Skipped.
	GapOffsets int64
}

// Unanswered returns the backlogs of n positions about which nothing is known.
func Unanswered(n int) []Backlog { return slices.Repeat([]Backlog{{Unknown, Unknown, 0}}, n) }

// Resolve sorts the groups and their partitions, and fills in the lag. ask returns one Backlog for each
// position.
func Resolve(groups []Group, ask func([]Position) []Backlog) {
	slices.SortFunc(groups, func(a, b Group) int { return strings.Compare(a.ID, b.ID) })
	count := 0
	for _, g := range groups {
		count += len(g.Partitions)
	}
	positions := make([]Position, 0, count)
	for _, g := range groups {
		slices.SortFunc(g.Partitions, func(a, b Partition) int {
			return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
		})
		for _, p := range g.Partitions {
			positions = append(positions, Position{p.TopicID, p.Partition, p.Committed})
		}
	}
	backlogs := ask(positions)
	for _, g := range groups {
		for i := range g.Partitions {
			g.Partitions[i].set(backlogs[i])
		}
		backlogs = backlogs[len(g.Partitions):]
	}
}

func (p *Partition) set(b Backlog) {
	p.HighWatermark, p.Offsets, p.Seconds = b.HighWatermark, Unknown, Unknown
	if b.HighWatermark != Unknown {
		p.Offsets = lagrule.Offsets(p.Committed, b.HighWatermark, b.GapOffsets+int64(p.Completed))
	}
	if p.Offsets == 0 && p.Completed > 0 {
		p.Seconds = 0
	} else if b.AgeMs != Unknown {
		p.Seconds = float64(b.AgeMs) / 1000
	}
}
