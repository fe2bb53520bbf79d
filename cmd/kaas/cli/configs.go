package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ConfigResource is what has settings. A broker without a name stands for the defaults of all brokers.
type ConfigResource struct {
	Type kmsg.ConfigResourceType
	Name string
}

// The kinds of ConfigResource.
const (
	BrokerConfigs  = kmsg.ConfigResourceTypeBroker
	GroupConfigs   = kmsg.ConfigResourceTypeGroupConfig
	TopicConfigs   = kmsg.ConfigResourceTypeTopic
	MetricsConfigs = kmsg.ConfigResourceTypeClientMetrics
)

func (r ConfigResource) kind() string {
	return map[kmsg.ConfigResourceType]string{BrokerConfigs: "broker", GroupConfigs: "group", TopicConfigs: "topic", MetricsConfigs: "client-metrics"}[r.Type]
}

func (r ConfigResource) shownName() string { return cmp.Or(r.Name, "<default>") }

// isOwn reports whether somebody has set the value on the resource itself, or in a broker's file.
func (r ConfigResource) isOwn(c configEntry) bool {
	inherited := c.Source == kmsg.ConfigSourceDefaultConfig.String()
	return !inherited && (r.Type == BrokerConfigs || !strings.Contains(c.Source, "BROKER"))
}

type configEntry struct {
	Name   string  `json:"name"`
	Value  *string `json:"value"`
	Source string  `json:"source"`
	// Sensitive says why the value is null.
	Sensitive bool `json:"sensitive,omitempty"`
}

type configDescription struct {
	Type    string        `json:"type"`
	Name    string        `json:"name"`
	Configs []configEntry `json:"configs"`
}

// Config is a setting as the broker describes it.
type Config = kmsg.DescribeConfigsResponseResourceConfig

func (s *Session) configsOf(ctx context.Context, r ConfigResource) ([]configEntry, error) {
	configs, err := s.Configs(ctx, r)
	return entriesOf(configs), err
}

// topicSettings is empty for a user who may not describe them, for whom the defaults must do.
func (s *Session) topicSettings(ctx context.Context, topic string) map[string]string {
	configs, _ := s.Configs(ctx, ConfigResource{TopicConfigs, topic})
	settings := map[string]string{}
	for _, c := range configs {
		settings[c.Name] = *cmp.Or(c.Value, new(""))
	}
	return settings
}

func entriesOf(configs []Config) []configEntry {
	entries := []configEntry{}
	for _, c := range configs {
		entries = append(entries, configEntry{c.Name, c.Value, c.Source.String(), c.IsSensitive})
	}
	return entries
}

func sortConfigs(configs []Config) []Config {
	slices.SortFunc(configs, func(a, b Config) int { return strings.Compare(a.Name, b.Name) })
	return configs
}

// Configs returns all settings of a resource with their synonyms, sorted by name.
func (s *Session) Configs(ctx context.Context, r ConfigResource) ([]Config, error) {
	request := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: r.Type, ResourceName: r.Name}}}
	request.IncludeSynonyms = true
	response, err := request.RequestWith(ctx, s.client)
	if err != nil || len(response.Resources) != 1 {
		return nil, failure("configs of "+r.kind(), r.shownName(), cmp.Or(err, answered(false)), "")
	}
	described := response.Resources[0]
	return sortConfigs(described.Configs), codeFailure("configs of "+r.kind(), r.shownName(), described.ErrorCode, described.ErrorMessage)
}

// brokerResources returns the brokers, or checks the one that r names. franz-go would wait for an unknown one.
func (s *Session) brokerResources(ctx context.Context, r *ConfigResource) (resources []ConfigResource, err error) {
	if r != nil && (r.Type != BrokerConfigs || r.Name == "") {
		return []ConfigResource{*r}, nil
	}
	brokers, err := s.admin.ListBrokers(ctx)
	if err != nil {
		return nil, err
	}
	for _, id := range brokers.NodeIDs() {
		if broker := (ConfigResource{BrokerConfigs, strconv.Itoa(int(id))}); r == nil || *r == broker {
			resources = append(resources, broker)
		}
	}
	if r != nil && len(resources) == 0 {
		return nil, fmt.Errorf("there is no running broker %s; the brokers are %s", r.Name, cell(brokers.NodeIDs()))
	}
	return resources, nil
}

// DescribeConfigs prints the settings of a resource, or with nil of each broker. Without all or keys, it
// prints only those that are set.
func (s *Session) DescribeConfigs(ctx context.Context, resource *ConfigResource, keys []string, all bool) error {
	resources, err := s.brokerResources(ctx, resource)
	if err != nil {
		return err
	}
	var failed failures
	list, rows := []configDescription{}, table{heading: "TYPE NAME CONFIG VALUE SOURCE"}
	for _, r := range resources {
		entries, err := s.configsOf(ctx, r)
		if failed.add(err) {
			continue
		}
		entries = slices.DeleteFunc(entries, func(c configEntry) bool {
			return len(keys) > 0 && !slices.Contains(keys, c.Name) || len(keys) == 0 && !all && !r.isOwn(c)
		})
		for _, key := range keys {
			if !slices.ContainsFunc(entries, func(c configEntry) bool { return c.Name == key }) {
				failed.add(fmt.Errorf("%s %s has no config %s; --all shows its keys", r.kind(), r.shownName(), key))
			}
		}
		list = append(list, configDescription{r.kind(), r.Name, entries})
		for _, c := range entries {
			if c.Sensitive {
				c.Value = new("(hidden)")
			}
			rows.add(r.kind(), r.shownName(), c.Name, c.Value, c.Source)
		}
	}
	if len(rows.rows) > 0 || len(failed) == 0 || s.JSON {
		failed.add(s.print(list, rows))
	}
	return failed.err()
}

// configChanges takes settings as key=value. An error does not quote them, since they may be passwords.
func configChanges(settings, removed []string) (changes []kmsg.IncrementalAlterConfigsRequestResourceConfig, _ error) {
	for i, setting := range settings {
		key, value, ok := strings.Cut(setting, "=")
		if !ok || key == "" {
			return nil, fmt.Errorf("setting %d is not of the form key=value", i+1)
		}
		changes = append(changes, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	for _, key := range removed {
		if strings.Contains(key, "=") {
			return nil, fmt.Errorf("name only the key of %s to remove it", key[:strings.Index(key, "=")])
		}
		changes = append(changes, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete})
	}
	return changes, nil
}

// AlterConfigs sets and removes settings of one resource, all or none.
func (s *Session) AlterConfigs(ctx context.Context, r ConfigResource, settings, removed []string) error {
	changes, err := configChanges(settings, removed)
	if err == nil {
		_, err = s.brokerResources(ctx, &r)
	}
	if err != nil {
		return err
	}
	// A broker takes the removal of any key. A user who may alter configs may also describe them.
	if len(removed) > 0 {
		entries, err := s.configsOf(ctx, r)
		if err != nil {
			return err
		}
		for _, key := range removed {
			if !slices.ContainsFunc(entries, func(c configEntry) bool { return c.Name == key && r.isOwn(c) }) {
				s.notice("%s is not set on %s %s; check its spelling with kaas configs describe", key, r.kind(), r.shownName())
			}
		}
	}
	return s.changeEach(r.kind(), []string{r.shownName()}, func(string) (string, error) { return "altered", s.alterConfigs(ctx, r, changes) })
}

func (s *Session) alterConfigs(ctx context.Context, r ConfigResource, changes []kmsg.IncrementalAlterConfigsRequestResourceConfig) error {
	request := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: r.Type, ResourceName: r.Name, Configs: changes}}}
	response, err := request.RequestWith(ctx, s.client)
	if err != nil || len(response.Resources) != 1 {
		return failure(r.kind(), r.shownName(), cmp.Or(err, answered(false)), "")
	}
	return codeFailure(r.kind(), r.shownName(), response.Resources[0].ErrorCode, response.Resources[0].ErrorMessage)
}
