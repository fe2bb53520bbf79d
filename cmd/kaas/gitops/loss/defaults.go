package loss

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/cmd/kaas/cli"
	"kaas/meta/config"
)

// Besides broker keys, a map of defaults has what else only a running cluster can tell.
const (
	// unknownValue stands for a default that the caller may not read, or on which brokers differ.
	unknownValue = "unknown"
	// entryBrokers has the ids of the running brokers, and entryTopics the names of all topics,
	// also of those that the caller may not describe. Commas separate them.
	entryBrokers = "running brokers"
	entryTopics  = "running topics"
)

// describeBatch is the number of topics in one search for defaults. The first usually has them all.
const describeBatch = 200

// staticDefaults is a parsed map of defaults.
type staticDefaults struct {
	config  *config.Broker
	unknown map[string]bool // by topic key
	brokers []int64
	topics  *string // nil if they are not known
}

func parseDefaults(values map[string]string) staticDefaults {
	d := staticDefaults{config: config.DefaultBroker(), unknown: map[string]bool{}}
	var known []string
	for _, key := range inheritedKeys {
		for _, synonym := range config.TopicKey(key).Synonyms {
			value, set := values[synonym.Name]
			if set && config.BrokerKey(synonym.Name).Validate(value) != nil {
				d.unknown[key] = true
			} else if set {
				known = append(known, synonym.Name+"="+value)
			}
		}
	}
	if len(known) > 0 {
		loaded, _, err := config.LoadBroker(nil, nil, known)
		if err == nil {
			d.config = loaded
		}
		for _, key := range inheritedKeys {
			d.unknown[key] = d.unknown[key] || err != nil
		}
	}
	for text := range strings.SplitSeq(values[entryBrokers], ",") {
		if id, err := strconv.ParseInt(text, 10, 32); err == nil {
			d.brokers = append(d.brokers, id)
		}
	}
	if topics, set := values[entryTopics]; set {
		d.topics = &topics
	}
	return d
}

// showsAllTopics reports whether a state is known to have every topic that a default can harm.
func (d staticDefaults) showsAllTopics(s *state) bool {
	if d.topics == nil {
		return false
	}
	for name := range strings.SplitSeq(*d.topics, ",") {
		if name != "" && s.topics[name] == nil && !isOwnTopic(name) {
			return false
		}
	}
	return true
}

// DefaultsOf returns the defaults of a server.properties, for Find. It returns nil for nil.
func DefaultsOf(broker *config.Broker) map[string]string {
	if broker == nil {
		return nil
	}
	values := map[string]string{}
	for _, entry := range broker.DescribeTopic(nil) {
		if slices.Contains(inheritedKeys, entry.Key.Name) {
			values[dynamicKey(entry.Key.Name)] = entry.Value
		}
	}
	return values
}

// Defaults returns the running brokers' static defaults, for Find.
//
// A caller who may not describe the cluster's configuration sees no KafkaBrokerConfig either. It gets
// the defaults in force, as far as the topics that it may describe show them.
func Defaults(ctx context.Context, s *cli.Session) (map[string]string, error) {
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, s.Client())
	if err != nil {
		return nil, fmt.Errorf("cannot list the brokers: %w", err)
	}
	values := map[string]string{}
	var ids []string
	for _, broker := range metadata.Brokers {
		id := strconv.Itoa(int(broker.NodeID))
		ids = append(ids, id)
		handle := s.Client().Broker(int(broker.NodeID))
		own, err := staticOfBroker(ctx, handle, id)
		if errors.Is(err, kerr.ClusterAuthorizationFailed) {
			own, err = inheritedByTopics(ctx, handle, metadata.Topics)
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read the topic defaults of broker %s: %w", id, err)
		}
		for _, key := range dynamicKeys {
			value, known := own[key]
			if other, seen := values[key]; !known || seen && other != value {
				value = unknownValue
			}
			values[key] = value
		}
	}
	if len(ids) == 0 {
		return nil, errors.New("cannot read the topic defaults: the cluster lists no broker")
	}
	values[entryBrokers] = strings.Join(ids, ",")
	if err := addAllTopics(ctx, s.Client(), values); err != nil {
		return nil, fmt.Errorf("cannot list the topics: %w", err)
	}
	return values, nil
}

// addAllTopics uses ListConfigResources, which needs no permission on the topics. Who may change a
// default may send it.
func addAllTopics(ctx context.Context, client *kgo.Client, values map[string]string) error {
	request := kmsg.NewPtrListConfigResourcesRequest()
	request.ResourceTypes = []int8{int8(kmsg.ConfigResourceTypeTopic)}
	response, err := request.RequestWith(ctx, client)
	if err != nil || response.ErrorCode == kerr.ClusterAuthorizationFailed.Code {
		return err
	}
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return err
	}
	names := make([]string, len(response.ConfigResources))
	for i, resource := range response.ConfigResources {
		names[i] = resource.Name
	}
	values[entryTopics] = strings.Join(names, ",")
	return nil
}

func describe(
	ctx context.Context, broker *kgo.Broker, kind kmsg.ConfigResourceType, names, keys []string,
) ([]kmsg.DescribeConfigsResponseResource, error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.IncludeSynonyms = true
	for _, name := range names {
		request.Resources = append(request.Resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name, ConfigNames: keys})
	}
	response, err := broker.RetriableRequest(ctx, request)
	if err != nil {
		return nil, err
	}
	return response.(*kmsg.DescribeConfigsResponse).Resources, nil
}

func staticOfBroker(ctx context.Context, broker *kgo.Broker, id string) (map[string]string, error) {
	var keys []string
	for _, key := range inheritedKeys {
		for _, synonym := range config.TopicKey(key).Synonyms {
			keys = append(keys, synonym.Name)
		}
	}
	resources, err := describe(ctx, broker, kmsg.ConfigResourceTypeBroker, []string{id}, keys)
	if err != nil || len(resources) == 0 {
		return nil, err
	}
	if err := kerr.ErrorForCode(resources[0].ErrorCode); err != nil {
		return nil, err
	}
	var static []string
	for _, entry := range resources[0].Configs {
		for _, synonym := range entry.ConfigSynonyms {
			if synonym.Source == kmsg.ConfigSourceStaticBrokerConfig && synonym.Value != nil {
				static = append(static, synonym.Name+"="+*synonym.Value)
			}
		}
	}
	loaded, _, err := config.LoadBroker(nil, nil, static)
	return DefaultsOf(loaded), err
}

// inheritedByTopics reads defaults from topics. One that overrides retention.ms does not show a
// default in hours or minutes, so the search goes on until a topic inherits it.
func inheritedByTopics(
	ctx context.Context, broker *kgo.Broker, topics []kmsg.MetadataResponseTopic,
) (map[string]string, error) {
	values := map[string]string{}
	for batch := range slices.Chunk(topics, describeBatch) {
		var names []string
		for _, t := range batch {
			if t.Topic != nil {
				names = append(names, *t.Topic)
			}
		}
		resources, err := describe(ctx, broker, kmsg.ConfigResourceTypeTopic, names, inheritedKeys)
		if err != nil {
			return nil, err
		}
		for _, resource := range resources { // one with an error has no entries
			for _, entry := range resource.Configs {
				if value := inherited(entry); value != nil && slices.Contains(inheritedKeys, entry.Name) {
					values[dynamicKey(entry.Name)] = *value
				}
			}
		}
		if len(values) == len(inheritedKeys) {
			break
		}
	}
	return values, nil
}

// inherited returns what a topic's key would be without its override, or nil.
func inherited(entry kmsg.DescribeConfigsResponseResourceConfig) *string {
	if entry.Source != kmsg.ConfigSourceDynamicTopicConfig {
		return entry.Value
	}
	if len(entry.ConfigSynonyms) > 1 {
		return entry.ConfigSynonyms[1].Value // the chain goes on with the first synonym, in the same unit
	}
	return nil
}
