package admin

import (
	"context"

	"kaas/codec"
	"kaas/meta"
)

func isAutomatic(r *codec.Request) bool { return clientOf(r).AutoCreator() != nil }

// createInDevMode refuses the topics of a client's own request, even when nothing would be written.
// Automatic ones are kept in memory.
func (a *Admin) createInDevMode(ctx context.Context, r *codec.Request, topics []*newTopic) {
	creator := clientOf(r).AutoCreator()
	for _, topic := range topics {
		switch {
		case topic.failure != nil:
		case creator != nil:
			topic.failure = a.asFailure(creator.EnsureTopic(ctx, topic.request.Topic, topic.partitions, topic.overrides))
		default:
			topic.failure = a.asFailure(meta.ErrDevMode)
		}
	}
}
