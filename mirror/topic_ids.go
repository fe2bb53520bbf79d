package mirror

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/meta"
	"kaas/meta/config"
)

// NewTopicID returns the id for a topic that this copier is creating, or zero for a new one.
// CreateTopics has no field for it.
func (c *Copier) NewTopicID(topic string) meta.UUID {
	if ids := c.newIDs.Load(); ids != nil {
		return (*ids)[topic]
	}
	return meta.ZeroUUID
}

// claimIDs prepares NewTopicID, and returns the topics that need not wait for their ids.
func (s *syncer) claimIDs(ctx context.Context, r *round, topics []kmsg.CreateTopicsRequestTopic) (ready []kmsg.CreateTopicsRequestTopic) {
	if len(topics) == 0 {
		return nil
	}
	claims := make([]*TopicIDClaim, len(topics))
	for i, t := range topics {
		claims[i] = &TopicIDClaim{Topic: t.Topic, Partitions: t.NumPartitions, ID: r.source.topics[t.Topic].TopicID}
	}
	s.storage.Load().IDs.Decide(ctx, claims)
	ids := map[string]meta.UUID{}
	for i, c := range claims {
		if c.Wait != nil {
			r.topicProblem(c.Topic, " is not created yet: %v", c.Wait)
			continue
		}
		ids[c.Topic] = c.ID
		ready = append(ready, topics[i])
	}
	s.newIDs.Store(&ids)
	return ready
}

// warnOfOwnIDs names the copies whose clients may need a restart.
func (r *round) warnOfOwnIDs(image *meta.Image, names []string) {
	const named = 10
	var own []string
	for _, name := range names {
		local, id := image.Topic(name), meta.UUID(r.source.topics[name].TopicID)
		if local != nil && local.Config[config.MirrorStateKey] == config.MirrorFollowing && !id.IsZero() && id != local.ID {
			own = append(own, name)
		}
	}
	if more := len(own) - named; more > 0 {
		own = append(own[:named], fmt.Sprintf("and %d more", more))
	}
	if len(own) > 0 {
		r.warn("these topics have another id than at the source, so restart their clients when they move: %s",
			strings.Join(own, ", "))
	}
}
