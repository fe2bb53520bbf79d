package admin

import (
	"context"

	"kaas/codec"
	"kaas/meta"
)

// createInDevMode refuses the topics of a client's request, even when nothing would be written. The
// broker's own request for the internal topics of a streams group brings a creator, which keeps them
// in memory as it does auto-created topics.
func (a *Admin) createInDevMode(ctx context.Context, r *codec.Request, topics []*newTopic) {
	creator, internal := r.Session.Context.(meta.TopicCreator)
	for _, topic := range topics {
		switch {
		case topic.failure != nil:
		case internal:
			topic.failure = a.asFailure(creator.EnsureTopic(ctx, topic.request.Topic, topic.partitions, topic.overrides))
		default:
			topic.failure = a.asFailure(meta.ErrDevMode)
		}
	}
}
