package driver

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// VisibleACLs counts what DescribeAcls shows of a topic, or of all.
func VisibleACLs(c *Caller, topic string, operation kmsg.ACLOperation) (count int, err error) {
	request := kmsg.NewPtrDescribeACLsRequest()
	request.SetVersion(1)
	request.ResourceType, request.ResourcePatternType, request.Operation, request.PermissionType = kmsg.ACLResourceTypeTopic, kmsg.ACLResourcePatternTypeAny, operation, kmsg.ACLPermissionTypeAny
	if topic != "" {
		request.ResourceName = kmsg.StringPtr(topic)
	}
	answer, err := c.Ask(request, time.Minute)
	if err != nil {
		return 0, err
	}
	response := answer.(*kmsg.DescribeACLsResponse)
	if response.ErrorCode != 0 {
		return 0, fmt.Errorf("DescribeAcls: error %s", codeName(response.ErrorCode))
	}
	for _, r := range response.Resources {
		count += len(r.ACLs)
	}
	return count, nil
}

// AwaitACLs asks until there are so many.
func AwaitACLs(c *Caller, topic string, operation kmsg.ACLOperation, want int) (time.Duration, error) {
	for began := time.Now(); ; {
		n, err := VisibleACLs(c, topic, operation)
		if err != nil || n == want {
			return time.Since(began), err
		}
		if time.Since(began) > 90*time.Second {
			return 0, fmt.Errorf("%d ACLs are visible after 90 s, %d are due", n, want)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// SetConfig changes one key of the driver's topic.
func (d *Driver) SetConfig(key, value string) error {
	c, err := Dial(d.address)
	if err != nil {
		return err
	}
	defer c.Close()
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: d.Topic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}
	answer, err := c.Ask(request, 0)
	if err != nil {
		return err
	}
	for _, r := range answer.(*kmsg.IncrementalAlterConfigsResponse).Resources {
		if r.ErrorCode != 0 {
			return fmt.Errorf("%s=%s for topic %s: error %s", key, value, d.Topic, codeName(r.ErrorCode))
		}
	}
	return nil
}
