package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Unreported is the state that Merge gives to a partition that is in no report. No broker sends it.
const Unreported State = "unreported"

// urgency orders the states. A topic has the most urgent state of its partitions.
var urgency = []State{Promoted, Following, Promoting, Waiting, Unreported, Stopped}

// rank takes a state of a later release as the most urgent.
func (s State) rank() int {
	if at := slices.Index(urgency, s); at >= 0 {
		return at
	}
	return len(urgency)
}

// Layout is what the cluster's metadata says about a topic.
type Layout struct {
	// Leaders has the leader of each partition, or -1.
	Leaders []int32
	// Following and Promoted stand for the value of the topic's mirror.state.
	Following, Promoted bool
}

// Status is the state of mirroring in a whole cluster.
type Status struct {
	// Sources has one address, unless the brokers are configured differently or not at all.
	Sources []string
	// Problems are those of the brokers and of Sync, each text once.
	Problems []string
	// Sync is nil if no broker has reported one.
	Sync *Sync
	// Topics are ordered by name.
	Topics []Topic
}

// Topic sums up the partitions of a mirrored topic.
type Topic struct {
	Name string `json:"name"`
	// State is the most urgent one of the partitions.
	State State `json:"state"`
	// Lag is a sum. It is -1 if a part is not known, because the rest would look like progress.
	Lag int64 `json:"lag"`
	// BehindMs is that of the partition that is furthest behind, or -1 if one is not reported.
	BehindMs int64 `json:"behindMs"`
	// ContactAgeMs is that of the oldest contact, or -1 if a partition has had none.
	ContactAgeMs   int64       `json:"contactAgeMs"`
	SkippedOffsets int64       `json:"skippedOffsets"`
	LeftBehind     int64       `json:"leftBehind"`
	Partitions     []Partition `json:"partitions"`
}

// Merge joins the reports of the brokers that have answered. The result has those topics of
// layouts that are reported or have a mirror.state, so layouts also selects what a caller sees.
func Merge(reports []*Report, layouts map[string]Layout) *Status {
	s := &Status{}
	answered := map[int32]bool{}
	reported := map[string]map[int32]Partition{}
	for _, r := range reports {
		answered[r.Broker] = true
		s.Sources = appendNew(s.Sources, r.Source)
		s.Problems = appendNew(s.Problems, r.Problem, r.Refusal)
		if r.Sync != nil && (s.Sync == nil || r.Sync.newerThan(s.Sync)) {
			s.Sync = r.Sync // during a failover two brokers can have one
		}
		for _, p := range r.Partitions {
			if reported[p.Topic] == nil {
				reported[p.Topic] = map[int32]Partition{}
			}
			// During a move two brokers can report a partition.
			other, twice := reported[p.Topic][p.Index]
			if !twice || p.worseThan(&other) {
				reported[p.Topic][p.Index] = p
			}
		}
	}
	if s.Sync != nil {
		s.Problems = appendNew(s.Problems, s.Sync.Problems...)
		s.Problems = appendNew(s.Problems, s.Sync.GroupsProblem)
	}
	for _, name := range slices.Sorted(maps.Keys(layouts)) {
		if partitions := layouts[name].complete(name, reported[name], answered); len(partitions) > 0 {
			s.Topics = append(s.Topics, sum(partitions))
		}
	}
	return s
}

func appendNew(list []string, texts ...string) []string {
	for _, text := range texts {
		if text != "" && !slices.Contains(list, text) {
			list = append(list, text)
		}
	}
	return list
}

func (s *Sync) newerThan(other *Sync) bool {
	return s.GroupsAgeMs >= 0 && (other.GroupsAgeMs < 0 || s.GroupsAgeMs < other.GroupsAgeMs)
}

func (p *Partition) worseThan(other *Partition) bool {
	return cmp.Or(cmp.Compare(p.State.rank(), other.State.rank()), cmp.Compare(p.Lag(), other.Lag())) > 0
}

// complete returns the reported partitions in order, with an Unreported one in each gap.
func (l Layout) complete(topic string, reported map[int32]Partition, answered map[int32]bool) []Partition {
	if len(reported) == 0 && !l.Following && !l.Promoted {
		return nil
	}
	count := int32(0)
	for index := range reported {
		count = max(count, index+1)
	}
	for index, leader := range l.Leaders {
		// Without mirror.state, a partition that was added later is an ordinary one. Its leader can tell.
		if l.Following || l.Promoted || !answered[leader] {
			count = max(count, int32(index)+1)
		}
	}
	partitions := make([]Partition, count)
	for index := range count {
		p, found := reported[index]
		if !found {
			p = Partition{
				Topic: topic, Index: index, State: Unreported, Reason: l.whyUnreported(index, answered),
				End: -1, SourceEnd: -1, ContactAgeMs: -1, BehindMs: -1,
			}
		}
		partitions[index] = p
	}
	return partitions
}

func (l Layout) whyUnreported(index int32, answered map[int32]bool) string {
	if int(index) >= len(l.Leaders) || l.Leaders[index] < 0 {
		return "no broker is the leader"
	}
	leader := l.Leaders[index]
	if !answered[leader] {
		return fmt.Sprintf("the leader, broker %d, does not answer", leader)
	}
	return fmt.Sprintf("the leader, broker %d, has not opened the log", leader)
}

// Empty reports whether the broker has no source and no mirrored partition. r may be nil.
func (r *Report) Empty() bool {
	return r == nil || r.Source == "" && r.Problem == "" && r.Sync == nil && len(r.Partitions) == 0
}

// Topics sums up the partitions that one broker leads.
func (r *Report) Topics() []Topic {
	var topics []Topic
	first := 0
	for i := range r.Partitions {
		if i+1 == len(r.Partitions) || r.Partitions[i+1].Topic != r.Partitions[i].Topic {
			topics = append(topics, sum(r.Partitions[first:i+1]))
			first = i + 1
		}
	}
	return topics
}

// sum takes one or more partitions of one topic.
func sum(partitions []Partition) Topic {
	t := Topic{Name: partitions[0].Topic, State: Promoted, Partitions: partitions}
	for i := range partitions {
		p := &partitions[i]
		if p.State.rank() > t.State.rank() {
			t.State = p.State
		}
		t.Lag = ifKnown(t.Lag+p.Lag(), t.Lag, p.Lag())
		t.BehindMs = ifKnown(max(t.BehindMs, p.BehindMs), t.BehindMs, p.BehindMs)
		t.ContactAgeMs = ifKnown(max(t.ContactAgeMs, p.ContactAgeMs), t.ContactAgeMs, p.ContactAgeMs)
		t.SkippedOffsets += p.SkippedOffsets
		t.LeftBehind += p.LeftBehind()
	}
	return t
}

func ifKnown(result, a, b int64) int64 {
	if a < 0 || b < 0 {
		return -1
	}
	return result
}

// Name is the partition's name as in Kafka's messages, such as orders-3.
func (p *Partition) Name() string { return fmt.Sprintf("%s-%d", p.Topic, p.Index) }

// PartitionProblems says what needs action in the partitions. Those with the same cause share one
// sentence, and those whose cause is among s.Problems have none.
func (s *Status) PartitionProblems() []string {
	var causes Causes
	for _, t := range s.Topics {
		for i := range t.Partitions {
			causes.Add(&t.Partitions[i], s.problemOf(&t.Partitions[i]))
		}
	}
	return causes.Sentences()
}

// Shortfall says why a promoted partition may lack records of the source, or returns "".
func (p *Partition) Shortfall() string {
	switch {
	case p.State != Promoted:
		return ""
	case p.Reason == "" && p.LeftBehind() > 0:
		return "the source has records beyond the promotion: it was forced, or a producer still writes there"
	}
	return p.Reason
}

func (s *Status) problemOf(p *Partition) string {
	switch {
	case p.State == Promoted && !slices.Contains(s.Problems, p.Reason):
		return p.Shortfall()
	case p.State == Following:
		return p.Reason
	case p.State == Promoted:
		return ""
	case p.Reason == "" && p.State == Promoting && p.Lag() != 0:
		return "it is being promoted, and is not known to have all records of the source"
	case p.Reason == "" && (p.State == Promoting || p.State == Waiting && len(s.Problems) > 0):
		return ""
	case p.Reason == "":
		return string(p.State)
	case slices.Contains(s.Problems, p.Reason):
		return ""
	}
	return string(p.State) + ": " + p.Reason
}

// Causes groups partitions by a text, so that a thousand with one cause make one sentence.
type Causes struct {
	texts      []string
	partitions map[string][]string
}

// Add ignores an empty text.
func (c *Causes) Add(p *Partition, text string) {
	if text == "" {
		return
	}
	if c.partitions == nil {
		c.partitions = map[string][]string{}
	}
	if c.partitions[text] == nil {
		c.texts = append(c.texts, text)
	}
	c.partitions[text] = append(c.partitions[text], p.Name())
}

// Sentences has each text once, after the names of its first partitions.
func (c *Causes) Sentences() []string {
	var sentences []string
	for _, text := range c.texts {
		sentences = append(sentences, firstNames(c.partitions[text])+": "+text)
	}
	return sentences
}

func firstNames(names []string) string {
	const named = 3
	text := strings.Join(names[:min(len(names), named)], ", ")
	if len(names) > named {
		text += fmt.Sprintf(" and %d more", len(names)-named)
	}
	return text
}

// GroupAhead is the sentence about a group of Sync.GroupsAhead.
func GroupAhead(group string, topics []string) string {
	return fmt.Sprintf("group %q is ahead of the source in %s, or has no offsets there, so it may skip "+
		"records; to follow the source, stop its members here, or if it has none, delete the group here; "+
		"to keep its offsets, commit them here or add it to mirror.groups.exclude", group, firstNames(topics))
}
