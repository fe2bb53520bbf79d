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
	id := a.MirrorTopicID(principal, topic.KafkaName())
	switch {
	case id.IsZero():
	case a.RemoteStore: // only the operator writes the status there
		topic.Metadata.Annotations = map[string]string{meta.TopicIDAnnotation: id.String()}
	default:
		topic.Status.TopicID, topic.Status.TopicName = id, topic.KafkaName()
	}
}

// asksMirrorPath reports whether the description of a resource gets the entry mirror.path.
func (a *Admin) asksMirrorPath(resource *kmsg.DescribeConfigsRequestResource) bool {
	return a.MirrorPath != nil && resource.ResourceType == kmsg.ConfigResourceTypeTopic &&
		slices.Contains(resource.ConfigNames, report.PathKey)
}
