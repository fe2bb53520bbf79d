package kube

import (
	"encoding/binary"
	"hash/crc32"

	"kaas/meta"
)

// The operator gives a topic its id before any broker has seen it, so an id alone does not show that
// records exist. The last bytes of a new id are therefore a checksum of the rest and of the resource's
// uid. A resource that is restored with its status has a new uid, and its id no longer fits.

// idChecksumAt is the position of the checksum. It leaves 90 random bits.
const idChecksumAt = 12

func withChecksum(id meta.UUID, uid string) meta.UUID {
	sum := crc32.ChecksumIEEE(append([]byte(uid), id[:idChecksumAt]...))
	binary.BigEndian.PutUint32(id[idChecksumAt:], sum)
	return id
}

// ShowsEarlierRun reports whether a KafkaTopic in Kubernetes shows that a broker has run: a broker
// has created it, or it has or asks for an id that was not made for this resource.
func ShowsEarlierRun(topic *meta.KafkaTopic) bool {
	id := topic.Status.TopicID
	return topic.Internal() && meta.IsInternalTopicName(topic.ClaimedName()) ||
		topic.Metadata.Annotations[meta.TopicIDAnnotation] != "" ||
		!id.IsZero() && id != withChecksum(id, topic.Metadata.UID)
}
