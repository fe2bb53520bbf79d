package admin

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec"
	"kaas/meta"
	"kaas/meta/config"
)

// IncrementalAlterConfigs, key 44, v0 to v1 (KIP-339).
//
// Topics: the operations become one merge patch of spec.config, all of them or
// none. SET with null removes, as DELETE does; for all other resources it is
// INVALID_REQUEST. APPEND and SUBTRACT work on keys of type list only. Keys may be
// dotted or camelCase. BROKER: one patch of a KafkaBrokerConfig; bad values and keys
// that are read at start only are INVALID_REQUEST, unknown keys INVALID_CONFIG.
// BROKER_LOGGER: the log level.
//
//	v1     flexible
//
// Checks: Kafka's ControllerApis.incrementalAlterConfigs and
// ConfigurationControlManager.
func (a *Admin) incrementalAlterConfigsAPI() codec.API {
	return codec.API{
		Key: 44, Name: "IncrementalAlterConfigs", MinVersion: 0, MaxVersion: 1, Class: codec.Pool,
		Handle: codec.Decoded(a.incrementalAlterConfigs), Refuse: refusing(refuseIncrementalAlterConfigs),
		Note: "one merge patch of spec.config per topic or broker; the log level",
	}
}

func refuseIncrementalAlterConfigs(request *kmsg.IncrementalAlterConfigsRequest, response *kmsg.IncrementalAlterConfigsResponse, errorCode int16, throttleMs int32) {
	response.ThrottleMillis = throttleMs
	refuseCalls(writingCalls, &request.UnknownTags, &response.UnknownTags, errorCode)
	for i := range request.Resources {
		result := kmsg.NewIncrementalAlterConfigsResponseResource()
		result.ResourceType, result.ResourceName = request.Resources[i].ResourceType, request.Resources[i].ResourceName
		result.ErrorCode = errorCode
		response.Resources = append(response.Resources, result)
	}
}

func (a *Admin) incrementalAlterConfigs(r *codec.Request, request *kmsg.IncrementalAlterConfigsRequest) {
	type identity struct {
		kind kmsg.ConfigResourceType
		name string
	}
	times := make(map[identity]int, len(request.Resources))
	for i := range request.Resources {
		times[identity{request.Resources[i].ResourceType, request.Resources[i].ResourceName}]++
	}
	response := request.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
	response.ThrottleMillis = a.answerCalls(r, writingCalls, &request.UnknownTags, &response.UnknownTags)
	var alterations []*alteration
	for i := 0; i < len(request.Resources) && !r.AnswerRefused(); i++ {
		resource := &request.Resources[i]
		x := &alteration{kind: resource.ResourceType, name: resource.ResourceName}
		switch {
		case times[identity{x.kind, x.name}] > 1:
			x.failure = fail(kerr.InvalidRequest, "Each resource must appear at most once.")
		case hasDuplicateKeys(resource.Configs):
			x.failure = fail(kerr.InvalidRequest, "Error due to duplicate config keys")
		case x.kind == kmsg.ConfigResourceTypeBrokerLogger:
			x.failure = a.alterLevels(r, resource, request.ValidateOnly)
		default:
			x.next = func(have map[string]string) (map[string]*string, error) {
				return a.operandsOf(x.kind).operate(have, resource.Configs)
			}
		}
		alterations = append(alterations, x)
	}
	a.alterAll(r, request.ValidateOnly, alterations)
	for _, x := range alterations {
		result := kmsg.NewIncrementalAlterConfigsResponseResource()
		result.ResourceType, result.ResourceName = x.kind, x.name
		if x.failure != nil {
			result.ErrorCode, result.ErrorMessage = x.failure.code.Code, &x.failure.message
		}
		response.Resources = append(response.Resources, result)
	}
	r.Respond(response)
}

func hasDuplicateKeys(operations []kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
	seen := make(map[string]bool, len(operations))
	for i := range operations {
		seen[meta.DottedConfigKey(operations[i].Name)] = true
	}
	return len(seen) < len(operations)
}

func (a *Admin) alterLevels(r *codec.Request, resource *kmsg.IncrementalAlterConfigsRequestResource, validateOnly bool) *failure {
	levels := make(map[string]string, len(resource.Configs))
	for _, entry := range resource.Configs {
		if entry.Op != kmsg.IncrementalAlterConfigOpSet || entry.Value == nil {
			return fail(kerr.InvalidRequest, "The level of logger %s can only be set.", entry.Name)
		}
		levels[entry.Name] = *entry.Value
	}
	return a.alterLogger(r, resource.ResourceName, validateOnly, levels)
}

// operands are the keys of a resource type.
type operands struct {
	keyOf func(string) *config.Key
	// inForce returns the value of a key that is not set.
	inForce func(key string) string
	// unknown begins the error for a key that does not exist.
	unknown              string
	nullRemoves, noLists bool
}

func (a *Admin) operandsOf(kind kmsg.ConfigResourceType) operands {
	if k := namedKindOf(kind); k != nil {
		inForce := func(key string) string { return valueIn(k.keys.Describe(a.Config, nil), key) }
		return operands{keyOf: k.keys.Key, inForce: inForce, unknown: k.keys.Unknown, noLists: k.keys.NoLists}
	}
	if kind == kmsg.ConfigResourceTypeBroker {
		return operands{keyOf: config.AnyBrokerKey, inForce: a.Config.InForce, unknown: "Unknown broker config name"}
	}
	inForce := func(key string) string { return valueIn(a.Config.DescribeTopic(nil), key) }
	return operands{keyOf: config.TopicKey, inForce: inForce, unknown: "Unknown topic config name", nullRemoves: true}
}

// operate turns operations into values. APPEND and SUBTRACT start from the value that is set, or
// else from the one in force. What is not set can be deleted all the same: kafka-reassign-partitions
// clears its throttles so.
func (o operands) operate(have map[string]string, operations []kmsg.IncrementalAlterConfigsRequestResourceConfig) (map[string]*string, error) {
	keys := make(map[string]*string, len(operations))
	for i := range operations {
		operation := &operations[i]
		key := meta.DottedConfigKey(operation.Name)
		switch operation.Op {
		case kmsg.IncrementalAlterConfigOpSet:
			if operation.Value == nil && !o.nullRemoves {
				return nil, fail(kerr.InvalidRequest, "Null value not supported for : %s", operation.Name)
			}
			keys[key] = operation.Value
		case kmsg.IncrementalAlterConfigOpDelete:
			keys[key] = nil
		case kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract:
			known := o.keyOf(key)
			switch {
			case o.noLists:
				return nil, fail(kerr.InvalidConfig, "%s", notAList(operation.Op, operation.Name))
			case known == nil:
				return nil, fail(kerr.InvalidConfig, "%s: %s", o.unknown, operation.Name)
			}
			if failure := checkListOperation(known, operation); failure != nil {
				return nil, failure
			}
			current, isSet := have[key]
			if !isSet {
				current = o.inForce(key)
			}
			keys[key] = changedList(current, operation)
		default:
			return nil, fail(kerr.InvalidRequest, "Unknown operation %d on config %s", int8(operation.Op), operation.Name)
		}
	}
	return keys, nil
}

// checkListOperation refuses APPEND and SUBTRACT where they mean nothing.
func checkListOperation(known *config.Key, operation *kmsg.IncrementalAlterConfigsRequestResourceConfig) *failure {
	switch {
	case known.Type != config.List:
		return fail(kerr.InvalidConfig, "%s", notAList(operation.Op, known.Name))
	case operation.Value == nil:
		return fail(kerr.InvalidRequest, "Null value not supported for : %s", known.Name)
	}
	return nil
}

// notAList is Kafka's text; it says "to" of both.
func notAList(op kmsg.IncrementalAlterConfigOp, key string) string {
	word := "APPEND"
	if op == kmsg.IncrementalAlterConfigOpSubtract {
		word = "SUBTRACT"
	}
	return "Can't " + word + " to key " + key + " because its type is not LIST."
}

// valueIn is what is in force for a key, "" for null.
func valueIn(entries []config.Entry, key string) string {
	for _, entry := range entries {
		if entry.Key.Name == key && !entry.Null {
			return entry.Value
		}
	}
	return ""
}

// changedList is a list after APPEND or SUBTRACT.
func changedList(current string, operation *kmsg.IncrementalAlterConfigsRequestResourceConfig) *string {
	elements := listElements(current)
	for _, element := range listElements(*operation.Value) {
		at := slices.Index(elements, element)
		switch {
		case operation.Op == kmsg.IncrementalAlterConfigOpAppend && at < 0:
			elements = append(elements, element)
		case operation.Op == kmsg.IncrementalAlterConfigOpSubtract && at >= 0:
			elements = slices.Delete(elements, at, at+1)
		}
	}
	joined := strings.Join(elements, ",")
	return &joined
}

func listElements(text string) []string {
	var elements []string
	for element := range strings.SplitSeq(text, ",") {
		if element = strings.TrimSpace(element); element != "" {
			elements = append(elements, element)
		}
	}
	return elements
}
