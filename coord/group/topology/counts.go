package topology

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// counts derives the partition counts of internal topics. They must equal Kafka's, or an application
// could not go on with the internal topics that Kafka has created for it.
type counts struct {
	// subtopologies are in the order of their numbers. The order matters where several of them write
	// one repartition topic, or one reads both a source and a repartition topic.
	subtopologies []*subtopology
	existing      func(topic string) int32
	decided       map[string]int32
	// repartition has the topics that are read as repartition topics, and fixed those of them whose
	// count the application has set.
	repartition, fixed map[string]bool
}

func newCounts(t *Topology, existing func(string) int32) *counts {
	c := &counts{existing: existing, decided: map[string]int32{}, repartition: map[string]bool{}, fixed: map[string]bool{}}
	for i := range t.Subtopologies {
		c.subtopologies = append(c.subtopologies, &t.Subtopologies[i])
	}
	slices.SortFunc(c.subtopologies, func(a, b *subtopology) int {
		return cmp.Or(cmp.Compare(len(a.SubtopologyID), len(b.SubtopologyID)), strings.Compare(a.SubtopologyID, b.SubtopologyID))
	})
	for _, s := range c.subtopologies {
		for _, topic := range s.RepartitionSourceTopics {
			c.repartition[topic.Topic] = true
			if topic.NumPartitions != 0 {
				c.fixed[topic.Topic], c.decided[topic.Topic] = true, topic.NumPartitions
			}
		}
	}
	return c
}

// of is the partition count that a topic has, or else the one that it will get.
func (c *counts) of(topic string) int32 {
	return cmp.Or(c.existing(topic), c.decided[topic])
}

func (c *counts) largest(topics []string) (n int32) {
	for _, topic := range topics {
		n = max(n, c.of(topic))
	}
	return n
}

// inputs are the topics that the tasks of s read.
func inputs(s *subtopology) []string {
	names := slices.Clone(s.SourceTopics)
	for _, topic := range s.RepartitionSourceTopics {
		names = append(names, topic.Topic)
	}
	return names
}

// deriveRepartitions gives each repartition topic the count of the widest known input of its first
// writer. Every subtopology is expanded once, in the first pass in which it has a known input.
func (c *counts) deriveRepartitions() *Error {
	widest, readers := make([]int32, len(c.subtopologies)), map[string][]int{}
	for i, s := range c.subtopologies {
		widest[i] = c.largest(s.SourceTopics)
		for _, topic := range s.RepartitionSourceTopics {
			widest[i] = max(widest[i], c.decided[topic.Topic])
			readers[topic.Topic] = append(readers[topic.Topic], i)
		}
	}
	expanded := make([]bool, len(c.subtopologies))
	for progress := true; progress; {
		progress = false
		for i, s := range c.subtopologies {
			if expanded[i] || widest[i] == 0 {
				continue
			}
			expanded[i], progress = true, true
			for _, sink := range s.RepartitionSinkTopics {
				if c.decided[sink] != 0 {
					continue
				}
				c.decided[sink] = widest[i]
				for _, reader := range readers[sink] {
					widest[reader] = max(widest[reader], widest[i])
				}
			}
		}
	}
	for _, s := range c.subtopologies {
		for _, name := range slices.Concat(s.RepartitionSinkTopics, inputs(s)[len(s.SourceTopics):]) {
			if c.decided[name] == 0 {
				return invalid("The partition count of repartition topic %s cannot be derived, because no source topic leads to it.", name)
			}
		}
	}
	return nil
}

// copartition gives the repartition topics of each copartition group the group's count. It returns
// the first conflict, or "".
func (c *counts) copartition() (conflict string) {
	// In a group without source topics, Kafka takes the count from the fixed topics of the whole
	// topology, also from those outside the group.
	fixed := slices.Sorted(maps.Keys(c.fixed))
	fixedCount, fixedConflict := c.common(fixed)
	for _, s := range c.subtopologies {
		for _, g := range s.CopartitionGroups {
			var names []string
			for _, i := range g.SourceTopics {
				names = append(names, s.SourceTopics[i])
			}
			for _, i := range g.RepartitionSourceTopics {
				names = append(names, s.RepartitionSourceTopics[i].Topic)
			}
			names = sortedSet(names)
			sources := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return c.repartition[name] })
			n := c.largest(names)
			if len(sources) > 0 {
				n, conflict = c.common(sources)
			} else if len(fixed) > 0 && len(names) > 0 {
				n, conflict = fixedCount, fixedConflict
			}
			if conflict != "" {
				return conflict
			}
			for _, name := range names {
				if c.fixed[name] && c.of(name) != n {
					return fmt.Sprintf("Repartition topic %s is set to %d partitions, but it is copartitioned with topics that have %d.", name, c.of(name), n)
				}
				if c.repartition[name] {
					c.decided[name] = n
				}
			}
		}
	}
	return ""
}

// common returns the count that all the topics have, or else two that differ.
func (c *counts) common(topics []string) (n int32, conflict string) {
	for _, topic := range topics {
		if n = c.of(topics[0]); c.of(topic) != n {
			return 0, fmt.Sprintf("Copartitioned topics need the same number of partitions, but %s has %d and %s has %d.", topics[0], n, topic, c.of(topic))
		}
	}
	return n, ""
}

// deriveChangelogs gives each changelog topic one partition for each task.
func (c *counts) deriveChangelogs() *Error {
	changelogs := map[string]int32{}
	for _, s := range c.subtopologies {
		tasks := c.largest(inputs(s))
		if tasks == 0 {
			return invalid("Subtopology %.100q reads no topic.", s.SubtopologyID)
		}
		for _, topic := range s.StateChangelogTopics {
			changelogs[topic.Topic] = tasks
		}
	}
	maps.Copy(c.decided, changelogs)
	return nil
}
