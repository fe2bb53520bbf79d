package admin

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/meta"
	"kaas/mirror/report"
)

// askForTopicID gives the resource of a new copy the id of the source's topic.
func (a *Admin) askForTopicID(principal string, topic *meta.KafkaTopic) {
	if a.MirrorTopicID == nil {
		return
	}
	if id := a.MirrorTopicID(principal, topic.KafkaName()); !id.IsZero() {
		a.Backend.AskForID(topic, meta.KafkaTopicStatus{TopicID: id, TopicName: topic.KafkaName()})
	}
}

// asksMirrorPath reports whether the description of a resource gets the entry mirror.path.
func (a *Admin) asksMirrorPath(resource *kmsg.DescribeConfigsRequestResource) bool {
	return a.MirrorPath != nil && resource.ResourceType == kmsg.ConfigResourceTypeTopic &&
		slices.Contains(resource.ConfigNames, report.PathKey)
}
