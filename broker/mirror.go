package broker

import (
	"context"
	"slices"

	"kaas/logstore"
	"kaas/meta/config"
)

// MirroredLog is a served partition that has followed a source, or whose topic has mirror.state.
type MirroredLog struct {
	Log *logstore.Partition
	// Promote says that the topic has mirror.state=promoted.
	Promote bool
}

// MirroredLogs lists them, in no order.
func (b *Broker) MirroredLogs() []MirroredLog {
	var logs []MirroredLog
	for t := range b.view.Load().topics.Values() {
		for _, p := range t.partitions {
			if t.mirrors(p) {
				logs = append(logs, MirroredLog{p.log, t.config.MirrorState == config.MirrorPromoted})
			}
		}
	}
	return logs
}

// mirrors reports whether p, which may be nil, is a MirroredLog.
func (t *topicState) mirrors(p *partitionState) bool {
	return p != nil && !t.internal && (t.config.MirrorState != "" || p.log.Mirror() != nil)
}

// announceMirrored calls Options.MirroredChanged if a published change concerns a mirrored topic.
func (c *change) announceMirrored() {
	if c.o.mirroredChanged == nil {
		return
	}
	for name := range c.touched {
		if t := c.topics.Get(name); t != nil && slices.ContainsFunc(t.partitions, t.mirrors) {
			c.o.mirroredChanged()
			return
		}
	}
}

// LeaderEpochsRaised makes the image of a standalone broker show the present leader epochs of
// mirrored partitions. It does not wait for that. In a cluster they come from the assignment.
func (b *Broker) LeaderEpochsRaised() { b.observer.epochsTask.Trigger() }

func (o *observer) publishLeaderEpochs(context.Context) {
	change := o.begin()
	for t := range o.broker.view.Load().topics.Values() {
		if slices.ContainsFunc(t.partitions, t.mirrors) {
			change.image = append(change.image, change.imageTopic(t))
		}
	}
	change.publish()
}
