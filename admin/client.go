package admin

import (
	"context"

	"kaas/auth/quota"
	"kaas/codec"
	"kaas/meta"
)

// Client is the broker's state of whoever sent a request. The Session.Context of every request
// must implement it.
type Client interface {
	quota.Holder
	// AutoCreator is nil for a client's own requests. It is what auto-creation uses for a
	// CreateTopics request that the broker makes in a client's name, for the internal topics of a
	// streams group. Like auto-creation, that must not take the name of a topic in the trash.
	AutoCreator() meta.TopicCreator
	// AwaitRemovals and AwaitTopicDefaults wait for what the broker does after it has published a change.
	AwaitRemovals(context.Context) error
	AwaitTopicDefaults(context.Context) error
}

func clientOf(r *codec.Request) Client { return r.Session.Context.(Client) }
