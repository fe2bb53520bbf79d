package meta

import "strings"

// TopicIDAnnotation on a KafkaTopic asks the operator to give the topic this id, which is that of
// records on the broker's volume. It has no effect in standalone mode.
const TopicIDAnnotation = "kaas.io/topic-id"

// NotServedAnnotation is how the brokers tell the operator that they do not serve a KafkaTopic. Its
// value is the topic id that it concerns, a colon, a space and the reason.
const NotServedAnnotation = "kaas.io/not-served"

// WhyNotServed returns what NotServedAnnotation says about this id, or "".
func (t *KafkaTopic) WhyNotServed(id UUID) string {
	if reason, ok := strings.CutPrefix(t.Metadata.Annotations[NotServedAnnotation], id.String()+": "); ok {
		return reason
	}
	return ""
}

// WithRequestedID returns a resource that brings this topic back in cluster mode. It has no status,
// and asks for the topic's id and partition count.
func (t *KafkaTopic) WithRequestedID() *KafkaTopic {
	c := t.Copy()
	c.Metadata = ObjectMeta{Name: t.Metadata.Name, Namespace: t.Metadata.Namespace, Labels: c.Metadata.Labels, Annotations: c.Metadata.Annotations}
	if c.Metadata.Annotations == nil {
		c.Metadata.Annotations = map[string]string{}
	}
	c.Metadata.Annotations[TopicIDAnnotation] = t.Status.TopicID.String()
	delete(c.Metadata.Annotations, NotServedAnnotation)
	c.Spec.Partitions, c.Spec.Unresolved, c.Status = clonePointer(&t.Status.PartitionCount), nil, KafkaTopicStatus{}
	if c.KafkaName() != t.Status.TopicName {
		c.Spec.TopicName = t.Status.TopicName
	}
	if !t.Ready() { // the spec was refused, and would be again
		c.Spec.Config = make(map[string]any, len(t.Status.Config))
		for key, value := range t.Status.Config {
			c.Spec.Config[key] = value
		}
	}
	return c
}
