package cache

import (
	"context"

	"kaas/internal/limits"
	"kaas/meta"
)

// RemoteStore is the store over an API server, with what a cache of it needs.
type RemoteStore interface {
	meta.ResourceStore
	// EndWatchesAtGaps makes each Deleted event one that the API server has sent.
	EndWatchesAtGaps()
	// ListSeen is the function for Options.ListSeen.
	ListSeen(context.Context, meta.Kind) (_ []meta.Object, unseen map[string]error, revision string, _ error)
	// Predates is the function for Options.Predates.
	Predates(meta.Object) bool
	// Survivor is the function for Options.Survivor.
	Survivor(ctx context.Context, last meta.Object) (meta.Object, error)
	// ReportRefusedSchemas writes, while inCharge, the status of the KafkaSchemas that the store hides.
	ReportRefusedSchemas(inCharge func() bool) (stop func())
	Close() error
}

// Survivor returns an object that has left the upstream store, unless it was deleted. Then it returns nil.
func (c *Cache) Survivor(ctx context.Context, last meta.Object) (meta.Object, error) {
	if c.options.Survivor == nil {
		return nil, nil
	}
	return c.options.Survivor(ctx, last)
}

// survivingConfigs returns the names of the broker configurations that events report as deleted, and
// that may only have got another label.
func (c *Cache) survivingConfigs(ctx context.Context, events []meta.Event) map[string]bool {
	ctx, cancel := context.WithTimeout(ctx, limits.TrashCoordinatorWait)
	defer cancel()
	names := map[string]bool{}
	for _, event := range events {
		if config, ok := event.Object.(*meta.KafkaBrokerConfig); ok && event.Type == meta.Deleted {
			survivor, err := c.Survivor(ctx, config)
			if err != nil {
				c.logger.Warn("cannot confirm the deletion of a KafkaBrokerConfig; it counts as missing",
					"resource", config.Metadata.Name, "error", err)
			}
			names[config.Metadata.Name] = survivor != nil || err != nil
		}
	}
	return names
}
