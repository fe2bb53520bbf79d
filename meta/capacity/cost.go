package capacity

import (
	"encoding/json"
	"strings"

	"kaas/meta"
)

// What a broker's heap holds for a resource, with the copies in the store, the reconcilers and the
// observer. TestResourceEstimatesCoverTheHeap compares these with a running broker.
const (
	// partitionBytes is for a partition that has been written to.
	partitionBytes = 2800
	// topicBytes is for the resource, and servedTopicBytes is added once it is accepted.
	topicBytes       = 3300
	servedTopicBytes = 2500
	userBytes        = 4800
	aclBytes         = 400
	// otherBytes is for a quota, a Secret, or the configuration of a group.
	otherBytes = 3500
	// SecretBytes is for a Secret with a generated password, and keysBytes for what its user gains.
	SecretBytes = 6500
	keysBytes   = 3500

	// mapBytes is for a map of up to smallMap entries, and entryBytes for each further one.
	mapBytes   = 1000
	smallMap   = 8
	entryBytes = 250
	// textCopies is how often names and values are held.
	textCopies = 3
	// topicNameCopies are the further ones of a topic's name, in paths and indexes.
	topicNameCopies = 8
)

// Demand is the memory that one topic, user or other resource needs.
type Demand struct {
	subject
	bytes int64
}

// subject has the name that Kafka's clients use. That of the resource is known only after its creation.
type subject struct {
	kind meta.Kind
	name string
}

// Exceeds reports whether d needs more memory than another state of the resource.
func (d Demand) Exceeds(other Demand) bool { return d.bytes > other.bytes }

// Bytes returns the size of the demand.
func (d Demand) Bytes() int64 { return d.bytes }

// GrowthBytes returns what a resource will need beyond Of once it is accepted.
func GrowthBytes(object meta.Object, defaultPartitions int32) int64 {
	switch o := object.(type) {
	case *meta.KafkaTopic:
		partitions := defaultPartitions
		if o.Spec.Partitions != nil {
			partitions = *o.Spec.Partitions
		}
		return max(OfTopic(o, partitions).bytes-Of(o).bytes, 0)
	case *meta.KafkaUser:
		hasKeys := o.Spec.Authentication["scram"] != nil || o.Status.PasswordCheck != nil
		if o.Spec.Authentication["type"] == "scram-sha-512" && !hasKeys {
			return SecretBytes + keysBytes
		}
	}
	return 0
}

// OfTopic returns what a topic needs with this many partitions.
func OfTopic(topic *meta.KafkaTopic, partitions int32) Demand {
	d := ofServed(topic.ClaimedName(), partitions)
	d.bytes += contentOf(topic).bytes()
	return d
}

func ofServed(name string, partitions int32) Demand {
	bytes := int64(topicBytes + topicNameCopies*len(name))
	if partitions > 0 {
		// A partition holds the paths of its directory and its segment.
		bytes += servedTopicBytes + int64(partitions)*int64(partitionBytes+2*len(name))
	}
	return Demand{subject{meta.KindTopic, name}, bytes}
}

// Of returns what a resource needs. For a topic it counts the partitions in force.
func Of(object meta.Object) Demand {
	d := Demand{subject{object.ResourceKind(), object.KafkaName()}, otherBytes}
	switch o := object.(type) {
	case *meta.KafkaTopic:
		return OfTopic(o, o.Status.PartitionCount)
	case *meta.KafkaUser:
		d.bytes = userBytes + countACLs(o)*aclBytes
	}
	d.bytes += contentOf(object).bytes()
	return d
}

// countACLs need not parse, because the text is canonical JSON. It searches for the end of the
// key "resource", which is several times as fast as a pattern that begins with a quote.
func countACLs(user *meta.KafkaUser) int64 {
	return int64(strings.Count(string(user.Spec.Authorization), `urce":`))
}

// content is the part of a resource whose size its author chooses.
type content struct{ textBytes, structureBytes int }

func (c content) bytes() int64 { return int64(textCopies*c.textBytes + c.structureBytes) }

func contentOf(object meta.Object) content {
	metadata := object.Meta()
	c := content{textBytes: len(metadata.Name)}
	addMap(&c, metadata.Labels)
	addMap(&c, metadata.Annotations)
	switch o := object.(type) {
	case *meta.KafkaTopic:
		c.textBytes += len(o.Spec.TopicName)
		c.addConfig(o.Spec.Config)
	case *meta.KafkaConfig:
		c.textBytes += len(o.Spec.Name)
		c.addConfig(o.Spec.Config)
	case *meta.KafkaBrokerConfig:
		c.addConfig(o.Spec.Config)
	case *meta.KafkaUser:
		c.textBytes += len(o.Spec.UserName) + len(o.Spec.Authorization)
		addMap(&c, o.Spec.Authentication)
		addMap(&c, o.Spec.Quotas)
		addMap(&c, o.Spec.Template)
		addMap(&c, o.Status.PasswordCheck)
	case *meta.Secret:
		addMap(&c, o.Data)
		addMap(&c, o.StringData)
	default:
		spec, _ := json.Marshal(meta.PartsOf(object).Spec) // it was decoded from JSON
		c.textBytes += len(spec)
	}
	return c
}

// addConfig counts a spec.config, and the copy that the status has or will get.
func (c *content) addConfig(config map[string]any) {
	addMap(c, config)
	addMap(c, config)
}

func addMap[V any](c *content, values map[string]V) {
	if len(values) > 0 {
		c.structureBytes += mapBytes + max(len(values)-smallMap, 0)*entryBytes
	}
	for key, value := range values {
		c.textBytes += len(key)
		c.addValue(value)
	}
}

func (c *content) addValue(value any) {
	switch v := value.(type) {
	case string:
		c.textBytes += len(v)
	case map[string]any:
		addMap(c, v)
	case []any:
		for _, element := range v {
			c.textBytes += 32 // its interface and string headers
			c.addValue(element)
		}
	}
}
