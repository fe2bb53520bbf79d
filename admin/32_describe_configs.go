package admin

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/mirror/report"
)

// DescribeConfigs, key 32, v0 to v4.
//
// Topics: all keys with what is in force, overrides as DYNAMIC_TOPIC_CONFIG with
// the chain of what they hide. Brokers: what this one runs with; the empty name is
// what is set for all of them while they run. BROKER_LOGGER:
// the level of its log. Groups and client metrics: what is set for them and, of
// groups, what is in force else.
//
//	v0     no source, but is_default
//	v1     source and synonyms
//	v3     types and documentation
//	v4     flexible
//
// Shapes: Kafka's ConfigHelper.describeConfigs. An empty list of keys means all,
// as null does.
func (a *Admin) describeConfigsAPI() codec.API {
	return codec.API{
		Key: 32, Name: "DescribeConfigs", MinVersion: 0, MaxVersion: 4, Class: codec.Pool,
		Handle: codec.Decoded(a.describeConfigs), Refuse: refusing(refuseDescribeConfigs),
		Note: "topics, this broker, its log level, groups, client metrics",
	}
}

func refuseDescribeConfigs(request *kmsg.DescribeConfigsRequest, response *kmsg.DescribeConfigsResponse, errorCode int16, throttleMs int32) {
	response.ThrottleMillis = throttleMs
	refuseCalls(readingCalls, &request.UnknownTags, &response.UnknownTags, errorCode)
	for i := range request.Resources {
		response.Resources = append(response.Resources, describedResource(&request.Resources[i], &failure{code: kerr.TypedErrorForCode(errorCode)}))
	}
}

func (a *Admin) describeConfigs(r *codec.Request, request *kmsg.DescribeConfigsRequest) {
	response := request.ResponseKind().(*kmsg.DescribeConfigsResponse)
	a.answerCalls(r, readingCalls, &request.UnknownTags, &response.UnknownTags)
	shared := map[string]sharedConfigs{}
	for i := 0; i < len(request.Resources) && !r.AnswerRefused(); i++ {
		resource := &request.Resources[i]
		var topic *meta.Topic
		var entries []config.Entry
		var failure *failure
		if resource.ResourceType == kmsg.ConfigResourceTypeTopic {
			topic, failure = a.topicToDescribe(r, resource.ResourceName)
		} else {
			entries, failure = a.describeResource(r, resource)
		}
		result := describedResource(resource, failure)
		key := sharingKey(resource, topic)
		if like, ok := shared[key]; ok {
			r.ReserveAnswerBytes(codec.EncodedBytes(&result) + like.encodedBytes)
			result.Configs = like.configs
			response.Resources = append(response.Resources, result)
			continue
		}
		if topic != nil {
			entries = a.Config.DescribeTopic(topic.Config)
		}
		for _, entry := range entries {
			if len(resource.ConfigNames) > 0 && !slices.Contains(resource.ConfigNames, entry.Key.Name) {
				continue
			}
			result.Configs = append(result.Configs, describedConfig(&entry, request))
		}
		if failure == nil && resource.ResourceType == kmsg.ConfigResourceTypeBrokerLogger {
			result.Configs = a.describedLogger(resource, result.Configs)
		}
		if failure == nil && a.asksMirrorStatus(resource) {
			a.refreshMirror(resource)
			result.Configs = append(result.Configs, report.Entries(report.Key, a.MirrorReport())...)
		}
		if failure == nil && a.asksMirrorPath(resource) {
			result.Configs = append(result.Configs, report.Entries(report.PathKey, a.MirrorPath(resource.ResourceName))...)
		}
		if key != "" {
			bare := describedResource(resource, nil)
			shared[key] = sharedConfigs{result.Configs, codec.EncodedBytes(&result) - codec.EncodedBytes(&bare)}
		}
		r.ReserveAnswerBytes(int64(max(len(entries)-len(result.Configs), 0)) * skippedConfigBytes)
		r.ReserveAnswer(&result)
		response.Resources = append(response.Resources, result)
	}
	r.Respond(response)
}

// skippedConfigBytes is counted for a key that is described and then filtered out, so that the
// limit of the answer also bounds that work.
const skippedConfigBytes = 32

// sharedConfigs is the description of all topics with one sharingKey.
type sharedConfigs struct {
	configs      []kmsg.DescribeConfigsResponseResourceConfig
	encodedBytes int64
}

// sharingKey is equal for topics that are described alike, and empty for other resources. Most
// topics have the same overrides, so one list serves thousands of them.
func sharingKey(resource *kmsg.DescribeConfigsRequestResource, topic *meta.Topic) string {
	if topic == nil || len(resource.ConfigNames) > 0 {
		return ""
	}
	key := []byte("topic")
	for _, name := range slices.Sorted(maps.Keys(topic.Config)) {
		key = codec.AppendText(key, name, true)
		key = codec.AppendText(key, topic.Config[name], true)
	}
	return string(key)
}

func describedResource(resource *kmsg.DescribeConfigsRequestResource, failure *failure) kmsg.DescribeConfigsResponseResource {
	result := kmsg.NewDescribeConfigsResponseResource()
	result.ResourceType, result.ResourceName = resource.ResourceType, resource.ResourceName
	result.ErrorMessage = kmsg.StringPtr("") // Kafka's answer for success
	if failure != nil {
		result.ErrorCode, result.ErrorMessage = failure.code.Code, &failure.message
	}
	return result
}

func (a *Admin) topicToDescribe(r *codec.Request, name string) (*meta.Topic, *failure) {
	if !a.allowed(r, auth.OperationDescribeConfigs, auth.ResourceTopic, name) {
		return nil, fail(kerr.TopicAuthorizationFailed, "Topic authorization failed.")
	}
	if err := meta.ValidateTopicName(name); err != nil {
		return nil, fail(kerr.InvalidTopicException, "%s", err)
	}
	topic := a.Images.Load().Topic(name)
	if topic == nil {
		return nil, &failure{code: kerr.UnknownTopicOrPartition}
	}
	return topic, nil
}

// describeResource describes a resource that is no topic.
func (a *Admin) describeResource(r *codec.Request, resource *kmsg.DescribeConfigsRequestResource) ([]config.Entry, *failure) {
	name := resource.ResourceName
	switch resource.ResourceType {
	case kmsg.ConfigResourceTypeBroker:
		if !a.allowedCluster(r, auth.OperationDescribeConfigs) {
			return nil, fail(kerr.ClusterAuthorizationFailed, "Cluster authorization failed.")
		}
		if failure := a.checkBrokerName(name, "Broker", "Unexpected broker id, expected %d or empty string, but received %s"); failure != nil {
			return nil, failure
		}
		if name == "" {
			return a.Config.DescribeCluster(), nil
		}
		return a.Config.Describe(), nil
	case kmsg.ConfigResourceTypeBrokerLogger:
		if !a.allowedCluster(r, auth.OperationDescribeConfigs) {
			return nil, fail(kerr.ClusterAuthorizationFailed, "Cluster authorization failed.")
		}
		return nil, a.checkLogger(name)
	}
	if kind := namedKindOf(resource.ResourceType); kind != nil {
		return a.describeNamed(r, kind, name)
	}
	return nil, unknownResource(resource.ResourceType)
}

func describedConfig(entry *config.Entry, request *kmsg.DescribeConfigsRequest) kmsg.DescribeConfigsResponseResourceConfig {
	described := kmsg.NewDescribeConfigsResponseResourceConfig()
	described.Name, described.ReadOnly, described.IsSensitive = entry.Key.Name, entry.ReadOnly, entry.Key.Sensitive()
	described.Source, described.IsDefault = kmsg.ConfigSource(entry.Source), entry.Source == config.SourceDefault
	described.ConfigType = kmsg.ConfigType(entry.Key.Type.TypeCode())
	if !entry.Null && !described.IsSensitive {
		described.Value = valueOrNull(entry.Value)
	}
	if request.IncludeSynonyms {
		for _, value := range entry.Synonyms {
			synonym := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
			synonym.Name, synonym.Source = value.Name, kmsg.ConfigSource(value.Source)
			if !described.IsSensitive {
				synonym.Value = valueOrNull(value.Value)
			}
			described.ConfigSynonyms = append(described.ConfigSynonyms, synonym)
		}
	}
	if request.IncludeDocumentation && entry.Key.Doc != "" {
		described.Documentation = kmsg.StringPtr(entry.Key.Doc)
	}
	return described
}

func (a *Admin) describedLogger(resource *kmsg.DescribeConfigsRequestResource, configs []kmsg.DescribeConfigsResponseResourceConfig) []kmsg.DescribeConfigsResponseResourceConfig {
	if len(resource.ConfigNames) > 0 && !slices.Contains(resource.ConfigNames, rootLogger) {
		return configs
	}
	described := kmsg.NewDescribeConfigsResponseResourceConfig()
	described.Name, described.Value = rootLogger, kmsg.StringPtr(levelName(a.LogLevel.Level()))
	described.Source = kmsg.ConfigSourceDynamicBrokerLoggerConfig
	return append(configs, described)
}
