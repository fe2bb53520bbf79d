package mirror

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/logstore/checkpoint"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/mirror/report"
)

// A promoted partition has no lag, which passes for "has all records". These are the reasons why it
// may lack the source's all the same.
const (
	neverCopied = "mirror.state is promoted, but nothing was copied from the source; to copy the topic, " +
		"set mirror.state to following in its manifest, or if it has been written to, " + deletePromoted +
		"; to do without the source's records, add it to mirror.topics.exclude"
	promotedElsewhere = "it was promoted from another cluster or an earlier topic, and copies nothing " +
		"from this source; a standby must start empty, so add it to mirror.topics.exclude, or if " +
		"none of its records is needed, " + deletePromoted
)

const deletePromoted = "delete it here, which loses the records written since the promotion"

// judgePromoted compares the promoted partitions with the source's topics of their names.
func (c *Copier) judgePromoted(partitions []*partition, source sourceMetadata) {
	reasons := map[*partition]string{}
	for _, p := range partitions {
		if !p.log.ReadOnly() {
			reasons[p] = whyUnrelated(p, source)
		}
	}
	c.unrelated.Store(&reasons)
}

// whyUnrelated returns "" if the source has no such partition, and report.NotCompared if it has the
// one that was copied.
func whyUnrelated(p *partition, source sourceMetadata) string {
	m, topic := p.log.Mirror().File, source.topics[p.log.Topic]
	theirs, exists := source.partitions[p.key()]
	switch id := checkpoint.UUIDString(theirs.topicID); {
	case topic == nil || topic.ErrorCode == kerr.UnknownTopicOrPartition.Code:
		return ""
	case topic.ErrorCode != 0:
		return whyInDoubt(p)
	case !exists:
		return ""
	case m == nil:
		return neverCopied
	case m.SourceCluster != source.cluster, id != m.SourceTopicID && id != noTopicID && m.SourceTopicID != noTopicID:
		return promotedElsewhere
	}
	return report.NotCompared
}

// whyInDoubt judges without the source. Any partition but the first may have been added after the
// promotion.
func whyInDoubt(p *partition) string {
	switch {
	case p.log.Mirror().File != nil:
		return report.NotCompared
	case p.log.ID == 0:
		return neverCopied
	}
	return ""
}

// promotedReason returns the Reason of a promoted partition.
func (c *Copier) promotedReason(p *partition) string {
	if c.first == nil || !c.selects(p.log.Topic) {
		return ""
	}
	if c.loops(p.log.Topic) {
		return loopProblem
	}
	reason := whyInDoubt(p)
	if reasons := c.unrelated.Load(); reasons != nil {
		if found, judged := (*reasons)[p]; judged {
			reason = found
		}
	}
	if reason == report.NotCompared && p.progress().sourceEnd >= 0 {
		return "" // LeftBehind tells the rest
	}
	return reason
}

// checkPromoted notes the partitions of the source that a promoted topic lacks.
func (r *round) checkPromoted(theirs *kmsg.MetadataResponseTopic, local *meta.Topic) {
	if local.Config[config.MirrorStateKey] == config.MirrorPromoted && len(theirs.Partitions) > len(local.Partitions) {
		r.topicProblem(local.Name, " is promoted with %d of the source's %d partitions; to do without the "+
			"others, add it to mirror.topics.exclude; to copy it again, %s",
			len(local.Partitions), len(theirs.Partitions), deletePromoted)
	}
}
