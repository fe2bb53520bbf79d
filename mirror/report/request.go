package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// FreshKey, named beside Key, has the broker read all topics and configuration of its source in the
// next rounds, also if there are many. It has no value.
const FreshKey = "mirror.status.fresh"

// MinVersion is the first version of DescribeConfigs whose strings can hold a report.
const MinVersion = 4

// ErrUnsupported is returned for the response of a broker that has no mirroring.
var ErrUnsupported = errors.New("the broker has no mirroring: it is not kaas, or an older release")

// Request asks a broker for its report. It must be sent to that broker.
func Request(broker int32) *kmsg.DescribeConfigsRequest {
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType = kmsg.ConfigResourceTypeBroker
	resource.ResourceName = strconv.Itoa(int(broker))
	resource.ConfigNames = []string{Key}
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = append(request.Resources, resource)
	return request
}

// FreshRequest is Request with FreshKey.
func FreshRequest(broker int32) *kmsg.DescribeConfigsRequest {
	request := Request(broker)
	request.Resources[0].ConfigNames = []string{Key, FreshKey}
	return request
}

// Parse reads the response to Request.
func Parse(response *kmsg.DescribeConfigsResponse) (*Report, error) {
	for _, resource := range response.Resources {
		if err := kerr.ErrorForCode(resource.ErrorCode); err != nil {
			return nil, err
		}
		for _, entry := range resource.Configs {
			if entry.Name != Key || entry.Value == nil {
				continue
			}
			var r Report
			if err := json.Unmarshal([]byte(*entry.Value), &r); err != nil {
				return nil, fmt.Errorf("%s: %w", Key, err)
			}
			return &r, nil
		}
	}
	return nil, ErrUnsupported
}
