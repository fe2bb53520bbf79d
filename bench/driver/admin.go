package driver

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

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
