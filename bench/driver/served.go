package driver

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AwaitLeaders waits until Metadata shows a leader for each of the topics, which have one
// partition. Until the last of them is there it asks for that one only, which costs the broker little.
func AwaitLeaders(c *Caller, topics []string) error {
	const pause = 10 * time.Millisecond
	if err := c.awaitLed(topics[len(topics)-1:], 1, false, pause); err != nil {
		return err
	}
	return c.awaitLed(topics, 1, false, pause)
}

// awaitLed repeats a Metadata request until each topic has so many partitions, all with a leader.
func (c *Caller) awaitLed(topics []string, partitions int, autoCreate bool, pause time.Duration) error {
	request := &kmsg.MetadataRequest{Version: metadataVersion, AllowAutoTopicCreation: autoCreate}
	for i := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &topics[i]})
	}
	leaderless := func(p kmsg.MetadataResponseTopicPartition) bool { return p.ErrorCode != 0 || p.Leader < 0 }
	for deadline := time.Now().Add(4 * Patience); ; time.Sleep(pause) {
		answer, err := c.Ask(request, 0)
		if err != nil {
			return err
		}
		missing := len(topics)
		for _, t := range answer.(*kmsg.MetadataResponse).Topics {
			if t.ErrorCode == 0 && len(t.Partitions) == partitions && !slices.ContainsFunc(t.Partitions, leaderless) {
				missing--
			}
		}
		if missing == 0 {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%d of the topics up to %s have no leader after %v", missing, topics[len(topics)-1], 4*Patience)
		}
	}
}
