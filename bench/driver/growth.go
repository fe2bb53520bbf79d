package driver

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Grant lets a user read a topic.
type Grant struct{ User, Topic string }

// CreateACLs is one request for all the grants.
func CreateACLs(c *Caller, grants []Grant) error {
	request := kmsg.NewPtrCreateACLsRequest()
	request.SetVersion(1)
	for _, g := range grants {
		request.Creations = append(request.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: g.Topic, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:" + g.User, Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
		})
	}
	answer, err := c.Ask(request, time.Minute)
	if err != nil {
		return err
	}
	for i, result := range answer.(*kmsg.CreateACLsResponse).Results {
		if result.ErrorCode != 0 {
			return fmt.Errorf("CreateAcls %v: error %s", grants[i], codeName(result.ErrorCode))
		}
	}
	return nil
}

// AwaitPartitions asks for the metadata of a topic until it has so many partitions, or more.
func AwaitPartitions(c *Caller, topic string, partitions int) error {
	request := kmsg.NewPtrMetadataRequest()
	request.SetVersion(metadataVersion)
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	for began := time.Now(); time.Since(began) < 4*Patience; time.Sleep(20 * time.Millisecond) {
		answer, err := c.Ask(request, 0)
		if err != nil {
			return err
		}
		if topics := answer.(*kmsg.MetadataResponse).Topics; len(topics) == 1 && len(topics[0].Partitions) >= partitions {
			return nil
		}
	}
	return fmt.Errorf("topic %s does not have %d partitions after %v", topic, partitions, 4*Patience)
}

// ProduceToEach sends one small batch to partition 0 of each topic, one request at a time.
func ProduceToEach(c *Caller, topics []string) error {
	batch, _ := MakeBatch(rand.New(rand.NewPCG(1, 1)), 200, 100)
	for _, topic := range topics {
		err := c.conn.SetDeadline(time.Now().Add(Patience))
		if err == nil {
			_, err = c.conn.Write(ProduceFrame(topic, 0, 1, batch))
		}
		if err == nil {
			c.answer, err = ReadAnswer(c.conn, c.answer)
		}
		if err == nil {
			err = ProduceAnswer(topic)(c.answer[4:])
		}
		if err != nil {
			return fmt.Errorf("topic %s: %w", topic, err)
		}
	}
	return nil
}
