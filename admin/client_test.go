package admin

import (
	"context"

	"kaas/auth/quota"
	"kaas/meta"
)

// plainClient has no quota, and a broker that has nothing to do after a change.
type plainClient struct{ quota quota.Connection }

func (c *plainClient) Quota() *quota.Connection               { return &c.quota }
func (*plainClient) AutoCreator() meta.TopicCreator           { return nil }
func (*plainClient) AwaitRemovals(context.Context) error      { return nil }
func (*plainClient) AwaitTopicDefaults(context.Context) error { return nil }
