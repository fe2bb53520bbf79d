package cli

import (
	"context"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/cmd/kaas/foreignconfig"
	"kaas/meta"
	"kaas/meta/config"
)

var configKinds = map[kmsg.ConfigResourceType]meta.Kind{
	BrokerConfigs: meta.KindBrokerConfig, GroupConfigs: meta.KindGroupConfig, MetricsConfigs: meta.KindClientMetrics,
}

// ExportConfigs prints the manifest of a resource's dynamic settings. With nil, it prints those of
// all brokers, groups and subscriptions to client metrics.
func (s *Session) ExportConfigs(ctx context.Context, only *ConfigResource) error {
	if only != nil && only.Type == TopicConfigs {
		return s.ExportTopics(ctx, []string{only.Name})
	}
	owners, err := s.configOwners(ctx, only)
	if err != nil {
		return err
	}
	var objects []meta.Object
	for _, kind := range []kmsg.ConfigResourceType{BrokerConfigs, GroupConfigs, MetricsConfigs} {
		if only != nil && only.Type != kind {
			continue
		}
		stored, err := s.storedResources(ctx, configKinds[kind])
		if err != nil {
			return err
		}
		if only != nil {
			stored = selection{only.Name: true}.of(stored)
		}
		objects = append(objects, stored...)
		hasResource := kafkaNamesOf(stored)
		for _, owner := range owners {
			if owner.Type != kind {
				continue
			}
			entries, err := s.configsOf(ctx, owner)
			if err != nil {
				return err
			}
			values := s.overrides(owner, entries) // a broker also leaves sensitive keys out of its resources
			if hasResource[owner.Name] {
				continue
			}
			converted, err := s.convertConfigs(owner, values)
			if err != nil {
				return err
			}
			if converted != nil {
				objects = append(objects, converted)
			}
		}
	}
	return s.printManifests(objects)
}

// configOwners returns the one resource, or with nil all that may have dynamic settings, except topics.
func (s *Session) configOwners(ctx context.Context, only *ConfigResource) ([]ConfigResource, error) {
	owners, err := s.brokerResources(ctx, only)
	if err != nil || only != nil {
		return owners, err
	}
	owners = append(owners, ConfigResource{Type: BrokerConfigs})
	versions, err := s.admin.ApiVersions(ctx)
	if err != nil {
		return nil, err
	}
	request := kmsg.NewPtrListConfigResourcesRequest()
	for _, broker := range versions {
		if broker.Err != nil {
			return nil, failure("broker", fmt.Sprint(broker.NodeID), broker.Err, "")
		}
		if _, served := broker.KeyMaxVersion(request.Key()); !served {
			return owners, nil // such a release has no settings of groups or client metrics
		}
	}
	request.ResourceTypes = []int8{int8(GroupConfigs), int8(MetricsConfigs)}
	response, err := request.RequestWith(ctx, s.client)
	if err == nil {
		err = codeFailure("groups and client metrics", "", response.ErrorCode, nil)
	}
	if err != nil {
		return nil, err
	}
	if response.Version == 0 {
		s.notice("before 4.1, Apache Kafka does not list the groups that have settings; name each with --group")
	}
	for _, listed := range response.ConfigResources {
		owner := ConfigResource{kmsg.ConfigResourceType(listed.Type), listed.Name}
		if response.Version == 0 {
			owner.Type = MetricsConfigs
		}
		owners = append(owners, owner)
	}
	return owners, nil
}

// convertConfigs returns nil if the resource has no setting that a manifest can hold.
func (s *Session) convertConfigs(r ConfigResource, overrides map[string]string) (meta.Object, error) {
	if r.Type == BrokerConfigs {
		return s.convertBrokerConfigs(r, overrides)
	}
	keys := config.GroupKeys
	if r.Type == MetricsConfigs {
		keys = config.ClientMetricsKeys
	}
	values, leftOut := foreignconfig.FilterNamed(config.DefaultBroker(), keys, overrides)
	s.reportLeftOut(r, leftOut...)
	if len(values) == 0 {
		return nil, nil
	}
	resource := meta.NewKafkaConfig(configKinds[r.Type], r.Name)
	resource.Spec.Config = foreignconfig.Spec(values)
	return resource, nil
}

func (s *Session) convertBrokerConfigs(r ConfigResource, overrides map[string]string) (meta.Object, error) {
	resource, layer := meta.NewKafkaBrokerConfig(nil), config.ForCluster
	if r.Name != "" {
		id, err := strconv.ParseInt(r.Name, 10, 32)
		if err != nil {
			return nil, err
		}
		resource, layer = meta.NewKafkaBrokerConfig(new(int32(id))), config.ForBroker
	}
	values, err := s.acceptedOverrides(r, overrides, foreignconfig.BrokerCheck(config.DefaultBroker(), layer))
	if err != nil || len(values) == 0 {
		return nil, err
	}
	resource.Spec.Config = foreignconfig.Spec(values)
	return resource, nil
}

// isOverride is isOwn without a broker's file, and without what one broker takes from all.
func (r ConfigResource) isOverride(c configEntry) bool {
	switch {
	case r.Type != BrokerConfigs:
		return r.isOwn(c)
	case r.Name == "":
		return c.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig.String()
	}
	return c.Source == kmsg.ConfigSourceDynamicBrokerConfig.String()
}

// overrides returns the values that admin requests have set on the resource itself.
func (s *Session) overrides(r ConfigResource, entries []configEntry) map[string]string {
	values := map[string]string{}
	for _, c := range entries {
		if !r.isOverride(c) {
			continue
		}
		if c.Sensitive || c.Value == nil {
			s.reportLeftOut(r, fmt.Sprintf("%q is left out: the broker does not tell its value", c.Name))
			continue
		}
		values[c.Name] = *c.Value
	}
	return values
}

// acceptedOverrides fails rather than leave out a setting that keeps records.
func (s *Session) acceptedOverrides(r ConfigResource, overrides map[string]string, check func(key, value string) error) (map[string]string, error) {
	values, leftOut, err := config.FilterForeign(overrides, check)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w; change or delete that setting first", r.kind(), r.shownName(), err)
	}
	s.reportLeftOut(r, leftOut...)
	return values, nil
}

func (s *Session) reportLeftOut(r ConfigResource, reasons ...string) {
	for _, why := range reasons {
		s.notice("%s %s: %s", r.kind(), r.shownName(), why)
	}
}
