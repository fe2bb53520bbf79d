package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/logstore/checkpoint"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/mirror/report"
)

// topicsPerRequest bounds the topics of one DescribeConfigs or CreateTopics.
const topicsPerRequest = 100

// copyTopics creates the source's topics here, and updates those that follow it. It deletes none.
func (s *syncer) copyTopics(ctx context.Context, r *round) {
	image := s.o.Images.Load()
	names := s.topicsToCopy(ctx, r, image)
	r.warnOfOwnIDs(image, names)
	settings := map[string]map[string]string{}
	for some := range slices.Chunk(names, topicsPerRequest) {
		var missing []kmsg.CreateTopicsRequestTopic
		for name, values := range s.describeTopics(ctx, r, some) {
			partitions := int32(len(r.source.topics[name].Partitions))
			settings[name] = values
			if local := image.Topic(name); local == nil {
				missing = append(missing, newTopic(name, partitions, values))
			} else if err := s.updateTopic(ctx, local, partitions, values); err != nil {
				r.topicProblem(name, " cannot be updated: %v", err)
				settings[name] = s.settings[name] // what is to be removed is not forgotten
			}
		}
		s.createTopics(ctx, r, s.claimIDs(ctx, r, missing))
	}
	s.settings = settings
}

// topicsToCopy returns the topics to create or update, and notes why others are left out.
func (s *syncer) topicsToCopy(ctx context.Context, r *round, image *meta.Image) (names []string) {
	selected := slices.DeleteFunc(slices.Sorted(maps.Keys(r.source.topics)), func(name string) bool {
		return r.source.topics[name].IsInternal || !s.selects(name)
	})
	s.listed.Store(&selected)
	if len(selected) == 0 && r.source.cluster == image.ClusterID {
		r.problem(nil, "the source has this cluster's id, and no topic that matches mirror.topics; "+
			"check that bootstrap.servers in mirror.source.config names the other cluster")
	} else if len(selected) == 0 {
		r.problem(nil, "the source shows no topic that matches mirror.topics; check that key, "+
			"mirror.topics.exclude, and that the login of mirror.source.config has the operation "+
			"Describe on the topics")
	}
	if err := s.trace(ctx, r.source.cluster, selected); err != nil {
		r.problem(selected, "cannot read the configuration of the source's topics: %s", s.source.explain(err))
		return nil
	}
	s.checkSchemas(r, image, selected)
	var looping []string
	for _, name := range selected {
		switch t, local := r.source.topics[name], image.Topic(name); {
		case s.loops(name):
			looping = append(looping, name)
		case t.ErrorCode != 0 || len(t.Partitions) == 0:
			if local == nil {
				r.topicProblem(name, " is not created yet, because the source does not tell its partitions")
			}
		case r.needsSettings(t, local):
			names = append(names, name)
		case local != nil:
			r.checkPromoted(t, local)
		}
	}
	if len(looping) > 0 {
		r.problem(looping, "%s", loopProblem)
	}
	return names
}

// SharedSchemaIDs ends the refusal to mirror beside other schemas than the source's.
const SharedSchemaIDs = "so a copied record could be decoded with another schema that has the same id; " +
	"mirror into a new, empty cluster, or set mirror.allow.earlier.schemas=true if the source's " +
	"records have no schema ids, or if each id means the same in both clusters"

// checkSchemas lets no topic begin while _schemas is a copy from another cluster than the source. The
// start of the broker has checked for schemas that were registered here.
func (s *syncer) checkSchemas(r *round, image *meta.Image, selected []string) {
	foreign := slices.ContainsFunc(r.topics[meta.SchemasTopic], func(p *report.Partition) bool {
		return p.SourceCluster != "" && p.SourceCluster != r.source.cluster && p.End > 0
	})
	missing := slices.DeleteFunc(slices.Clone(selected), func(name string) bool { return image.Topic(name) != nil })
	if foreign && len(missing) > 0 && !s.o.Config.MirrorBesideSchemas {
		r.refused = true
		r.problem(missing, "no topic begins, because %s was copied from another cluster than the source, %s",
			meta.SchemasTopic, SharedSchemaIDs)
	}
}

// needsSettings reports whether a topic is to be created, or is a copy of the source's present one.
func (r *round) needsSettings(theirs *kmsg.MetadataResponseTopic, local *meta.Topic) bool {
	if local == nil {
		return !r.refused
	}
	state, partitions := local.Config[config.MirrorStateKey], r.topics[local.Name]
	own := state == "" && len(partitions) == 0
	if own && theirs.TopicID == local.ID {
		r.topicProblem(local.Name, " has the same id here as at the source, but is no copy of it: "+
			"one cluster was mirrored, restored or imported from the other; mirror into an empty cluster, "+
			"or check bootstrap.servers in mirror.source.config")
		return false
	}
	if own {
		r.topicProblem(local.Name, " is not mirrored, because this cluster has a topic of its own with that "+
			"name; add it to mirror.topics.exclude, or delete it here if its records are not needed")
		return false
	}
	id, follows := checkpoint.UUIDString(theirs.TopicID), false
	for _, p := range partitions {
		if p.State == report.Promoting || p.State == report.Promoted || p.SourceTopicID != "" && p.SourceTopicID != id {
			return false
		}
		follows = follows || p.State != report.Stopped && p.SourceTopicID == id
	}
	return follows && state != config.MirrorPromoted
}

// topicConfigsRequest asks for some keys of topics, or for all.
func topicConfigsRequest(names []string, keys ...string) *kmsg.DescribeConfigsRequest {
	request := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range names {
		request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: keys,
		})
	}
	return request
}

// describeTopics returns the settings that the named topics get here.
func (s *syncer) describeTopics(ctx context.Context, r *round, names []string) map[string]map[string]string {
	response, err := topicConfigsRequest(names).RequestWith(ctx, s.catalog)
	if err != nil {
		r.problem(names, "cannot read the configuration of the source's topics: %s", s.source.explain(err))
		return nil
	}
	settings := map[string]map[string]string{}
	for _, described := range response.Resources {
		name := described.ResourceName
		switch code := kerr.TypedErrorForCode(described.ErrorCode); {
		case !slices.Contains(names, name):
		case code == kerr.TopicAuthorizationFailed:
			r.topicProblem(name, ": %s", missingACL(code, "DescribeConfigs", "topic"))
		case code != nil:
			r.topicProblem(name, ": the source does not tell its configuration: %s",
				describeCode(described.ErrorCode, described.ErrorMessage))
		default:
			values, leftOut, err := config.FilterForeign(portableSettings(described.Configs), s.o.Config.CheckForeignTopicValue)
			if err != nil {
				r.topicProblem(name, ": %v; change or delete that setting at the source", err)
				continue
			}
			for _, why := range leftOut {
				r.warn("topic %s: %s", name, why)
			}
			settings[name] = values
		}
	}
	return settings
}

// portableSettings are a topic's overrides, and those defaults of the source that decide what the
// topic keeps and accepts, because the defaults here may differ.
func portableSettings(entries []kmsg.DescribeConfigsResponseResourceConfig) map[string]string {
	values := map[string]string{}
	for _, e := range entries {
		decisive := config.TopicKey(e.Name) != nil &&
			(config.GovernsDeletion(e.Name) || e.Name == "message.timestamp.type" || e.Name == "max.message.bytes")
		if e.Value != nil && !staysAtSource(e.Name) && (decisive || e.Source == kmsg.ConfigSourceDynamicTopicConfig) {
			values[e.Name] = *e.Value
		}
	}
	setTimestampLimits(values, entries)
	return values
}

// staysAtSource reports whether a key is about how the source stores a topic. Its flush settings
// count on replicas, and its tiering on its bucket.
func staysAtSource(key string) bool {
	return slices.ContainsFunc([]string{"flush.", "remote.", "local.retention.", "mirror."}, func(prefix string) bool {
		return strings.HasPrefix(key, prefix)
	})
}

func newTopic(name string, partitions int32, values map[string]string) kmsg.CreateTopicsRequestTopic {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, partitions, -1
	t.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: config.MirrorStateKey, Value: new(config.MirrorFollowing)}}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: new(values[key])})
	}
	return t
}

func (s *syncer) createTopics(ctx context.Context, r *round, topics []kmsg.CreateTopicsRequestTopic) {
	if len(topics) == 0 {
		return
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics, request.TimeoutMillis = topics, int32(requestTimeout.Milliseconds()/2)
	response, err := request.RequestWith(ctx, s.o.Cluster.self())
	if err != nil {
		r.problem(nil, "cannot create topics: %v", err)
		return
	}
	for _, t := range response.Topics {
		if t.ErrorCode != 0 {
			r.topicProblem(t.Topic, " cannot be created: %s", describeCode(t.ErrorCode, t.ErrorMessage))
		}
	}
}

func promotedOrDeleted(t *meta.Topic) bool {
	return t == nil || t.Config[config.MirrorStateKey] == config.MirrorPromoted
}

// updateTopic changes the settings first, so that new partitions are read-only from their start.
func (s *syncer) updateTopic(ctx context.Context, local *meta.Topic, partitions int32, values map[string]string) error {
	// A promotion may have set the key since the round began, and must not be overwritten.
	if promotedOrDeleted(s.o.Images.Load().TopicByID(local.ID)) {
		return nil
	}
	var changes []kmsg.IncrementalAlterConfigsRequestResourceConfig
	set := func(key, value string) {
		if own, isSet := local.Config[key]; !isSet || own != value {
			changes = append(changes, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
		}
	}
	for key, value := range values {
		set(key, value)
	}
	for key := range s.settings[local.Name] {
		if _, stays := values[key]; !stays {
			changes = append(changes, kmsg.IncrementalAlterConfigsRequestResourceConfig{
				Name: key, Op: kmsg.IncrementalAlterConfigOpDelete,
			})
		}
	}
	grows := int(partitions) > len(local.Partitions)
	if grows {
		set(config.MirrorStateKey, config.MirrorFollowing)
	}
	if err := s.alterTopic(ctx, local.Name, changes); err != nil || !grows {
		return err
	}
	return s.growTopic(ctx, local.Name, partitions)
}

func (s *syncer) alterTopic(ctx context.Context, name string, changes []kmsg.IncrementalAlterConfigsRequestResourceConfig) error {
	if len(changes) == 0 {
		return nil
	}
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, Configs: changes},
	}
	response, err := request.RequestWith(ctx, s.o.Cluster.self())
	if err != nil {
		return err
	}
	for _, result := range response.Resources {
		if result.ErrorCode != 0 {
			return errors.New(describeCode(result.ErrorCode, result.ErrorMessage))
		}
	}
	return nil
}

func (s *syncer) growTopic(ctx context.Context, name string, partitions int32) error {
	request := kmsg.NewPtrCreatePartitionsRequest()
	request.TimeoutMillis = int32(requestTimeout.Milliseconds() / 2)
	request.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: partitions}}
	response, err := request.RequestWith(ctx, s.o.Cluster.self())
	if err != nil {
		return err
	}
	for _, result := range response.Topics {
		if result.ErrorCode != 0 {
			return fmt.Errorf("it needs %d partitions: %s", partitions, describeCode(result.ErrorCode, result.ErrorMessage))
		}
	}
	return nil
}
