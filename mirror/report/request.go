package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/limits"
)

// FreshKey, named beside Key, has the broker read all topics and configuration of its source in the
// next rounds, also if there are many. It has no value.
const FreshKey = "mirror.status.fresh"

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
		if r, err := Read[Report](Key, resource.Configs); r != nil || err != nil {
			return r, err
		}
	}
	return nil, ErrUnsupported
}

// Entries returns the content as JSON in read-only entries with one key. There are several if the
// JSON is longer than a string of the protocol.
func Entries(key string, content any) (entries []kmsg.DescribeConfigsResponseResourceConfig) {
	value, _ := json.Marshal(content) // only strings, integers and booleans, so it cannot fail
	for part := range slices.Chunk(value, limits.StringBytes) {
		entry := kmsg.NewDescribeConfigsResponseResourceConfig()
		entry.Name, entry.Value, entry.ReadOnly = key, new(string(part)), true
		entry.Source, entry.ConfigType = kmsg.ConfigSourceDefaultConfig, kmsg.ConfigTypeString
		entries = append(entries, entry)
	}
	return entries
}

// Read decodes what Entries has returned. It returns nil if no entry has the key.
func Read[T any](key string, entries []kmsg.DescribeConfigsResponseResourceConfig) (*T, error) {
	var value []byte
	for _, entry := range entries {
		if entry.Name == key && entry.Value != nil {
			value = append(value, *entry.Value...)
		}
	}
	if value == nil {
		return nil, nil
	}
	content := new(T)
	if err := json.Unmarshal(value, content); err != nil {
		return nil, fmt.Errorf("%s: %w", key, err)
	}
	return content, nil
}
