package admin

import (
	"maps"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec"
	"kaas/kube/rules"
	"kaas/meta"
)

// AlterConfigs, key 33, v0 to v2 (KIP-133).
//
// A topic's overrides become exactly those given, by one merge patch that also
// removes the others. Several entries for one resource: the first counts, the
// others are ignored. BROKER: the same for what is set while it runs; bad values
// and keys that are read at start only are INVALID_REQUEST. BROKER_LOGGER: INVALID_REQUEST, as
// in Kafka, which has it in IncrementalAlterConfigs only.
//
//	v2     flexible
func (a *Admin) alterConfigsAPI() codec.API {
	return codec.API{
		Key: 33, Name: "AlterConfigs", MinVersion: 0, MaxVersion: 2, Class: codec.Pool,
		Handle: codec.Decoded(a.alterConfigs), Refuse: refusing(refuseAlterConfigs),
		Note: "replaces all overrides of a topic, all dynamic values of a broker",
	}
}

func refuseAlterConfigs(request *kmsg.AlterConfigsRequest, response *kmsg.AlterConfigsResponse, errorCode int16, throttleMs int32) {
	response.ThrottleMillis = throttleMs
	for i := range request.Resources {
		result := kmsg.NewAlterConfigsResponseResource()
		result.ResourceType, result.ResourceName = request.Resources[i].ResourceType, request.Resources[i].ResourceName
		result.ErrorCode = errorCode
		response.Resources = append(response.Resources, result)
	}
}

func (a *Admin) alterConfigs(r *codec.Request, request *kmsg.AlterConfigsRequest) {
	type identity struct {
		kind kmsg.ConfigResourceType
		name string
	}
	seen := make(map[identity]bool, len(request.Resources))
	var alterations []*alteration
	for i := range request.Resources {
		resource := &request.Resources[i]
		if id := (identity{resource.ResourceType, resource.ResourceName}); !seen[id] {
			seen[id] = true
			alterations = append(alterations, replacement(resource))
		}
	}
	a.alterAll(r, request.ValidateOnly, alterations)
	response := request.ResponseKind().(*kmsg.AlterConfigsResponse)
	for _, x := range alterations {
		result := kmsg.NewAlterConfigsResponseResource()
		result.ResourceType, result.ResourceName = x.kind, x.name
		if x.failure != nil {
			result.ErrorCode, result.ErrorMessage = x.failure.code.Code, &x.failure.message
		}
		response.Resources = append(response.Resources, result)
	}
	r.Respond(response)
}

// replacement sets the values that an entry has, and removes all others.
func replacement(resource *kmsg.AlterConfigsRequestResource) *alteration {
	x := &alteration{kind: resource.ResourceType, name: resource.ResourceName}
	values := make(map[string]*string, len(resource.Configs))
	for _, entry := range resource.Configs {
		key := meta.DottedConfigKey(entry.Name)
		switch {
		case values[key] != nil:
			x.failure = fail(kerr.InvalidRequest, "Error due to duplicate config keys")
			return x
		case entry.Value == nil:
			x.failure = fail(kerr.InvalidRequest, "Null value not supported for : %s", entry.Name)
			return x
		}
		values[key] = entry.Value
	}
	if x.kind == kmsg.ConfigResourceTypeBrokerLogger {
		x.failure = fail(kerr.InvalidRequest, "Log levels are changed by IncrementalAlterConfigs.")
	}
	x.next = func(have map[string]string) (map[string]*string, error) {
		keys := rules.ValueChange(have, nil)
		maps.Copy(keys, values)
		return keys, nil
	}
	return x
}
