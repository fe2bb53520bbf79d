package driver

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AwaitLeaders waits until Metadata shows a leader for each of the topics, which have one
// partition. Until the last of them is there it asks for that one only, which costs the broker little.
func AwaitLeaders(c *Caller, topics []string) error {
	deadline := time.Now().Add(4 * Patience)
	for _, names := range [][]string{topics[len(topics)-1:], topics} {
		request := kmsg.NewPtrMetadataRequest()
		request.SetVersion(metadataVersion)
		for i := range names {
			request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &names[i]})
		}
		for ; ; time.Sleep(10 * time.Millisecond) {
			answer, err := c.Ask(request, 0)
			if err != nil {
				return err
			}
			led := 0
			for _, topic := range answer.(*kmsg.MetadataResponse).Topics {
				if topic.ErrorCode == 0 && len(topic.Partitions) == 1 && topic.Partitions[0].ErrorCode == 0 && topic.Partitions[0].Leader >= 0 {
					led++
				}
			}
			if led == len(names) {
				break
			}
			if time.Now().After(deadline) {
				return fmt.Errorf("%d of the topics up to %s have no leader after %v", len(names)-led, names[len(names)-1], 4*Patience)
			}
		}
	}
	return nil
}
