package admin

import (
	"context"

	"kaas/codec"
	"kaas/meta"
)

// automaticClient is the Session.Context of a CreateTopics request that the broker makes in a client's
// name, for the internal topics of a streams group. Like auto-creation, it must not take the name of
// a topic in the trash.
type automaticClient interface {
	// AutoCreator is what auto-creation uses.
	AutoCreator() meta.TopicCreator
}

func isAutomatic(r *codec.Request) bool {
	_, automatic := r.Session.Context.(automaticClient)
	return automatic
}

// createInDevMode refuses the topics of a client's own request, even when nothing would be written.
// Automatic ones are kept in memory.
func (a *Admin) createInDevMode(ctx context.Context, r *codec.Request, topics []*newTopic) {
	client, automatic := r.Session.Context.(automaticClient)
	for _, topic := range topics {
		switch {
		case topic.failure != nil:
		case automatic:
			topic.failure = a.asFailure(client.AutoCreator().EnsureTopic(ctx, topic.request.Topic, topic.partitions, topic.overrides))
		default:
			topic.failure = a.asFailure(meta.ErrDevMode)
		}
	}
}
