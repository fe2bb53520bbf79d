package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/offsetgap"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
)

// asksLost reports whether the request is a mirror's, which must tell a log start that a loss has
// moved from one that a deletion has moved.
func (l *listOffsets) asksLost() (asks bool) {
	l.message.UnknownTags.Each(func(tag uint32, _ []byte) { asks = asks || tag == checkpoint.LostTag })
	return asks
}

// answerLost may block.
func answerLost(log *logstore.Partition, answer *kmsg.ListOffsetsResponseTopicPartition) error {
	lost, err := log.Lost()
	if len(lost.Ranges) > 0 {
		answer.UnknownTags.Set(checkpoint.LostTag, lost.Encode())
	}
	return err
}

// answerGaps tells a partition's gaps to a kaas command, which counts none as lag, or to a mirror.
func answerGaps(log *logstore.Partition, asked *kmsg.ListOffsetsRequestTopicPartition,
	answer *kmsg.ListOffsetsResponseTopicPartition) {
	asked.UnknownTags.Each(func(tag uint32, _ []byte) {
		if tag == offsetgap.Tag {
			answer.UnknownTags.Set(tag, log.Gaps().List().Encode())
		}
	})
}
