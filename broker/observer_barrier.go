package broker

import "context"

// The observer does some of its work after the image or the configuration shows a change. Admin
// handlers wait for that through their request's connection, so that the next request sees it.

// AwaitRemovals returns when the topics that have left the image have lost their logs, and the
// coordinators have been told.
func (c *connection) AwaitRemovals(ctx context.Context) error {
	return c.observer.loop.Submit(ctx, func(context.Context) {})
}

// AwaitTopicDefaults returns when all partitions follow the broker's current configuration.
func (c *connection) AwaitTopicDefaults(ctx context.Context) error {
	if err := c.observer.loop.Submit(ctx, c.observer.applyDefaults); err != nil {
		return err
	}
	// The loop takes the next work when it has finished this.
	return c.observer.loop.Submit(ctx, func(context.Context) {})
}
