package broker

import (
	"testing"

	"kaas/meta"
)

func TestShareStateIsNotCleanedWhateverIsConfigured(t *testing.T) {
	t.Parallel()
	resources := newMemoryResources()
	resources.put(readyTopic(meta.ShareGroupStateTopic, 1, 1, map[string]any{"cleanup.policy": "compact,delete", "retention.bytes": "1"}))
	tb := startBroker(t, withResources(resources))
	if c := tb.Store.Get(meta.ShareGroupStateTopic, 0).Config(); c.CleanupCompact || c.RetentionMs != -1 || c.RetentionBytes != -1 {
		t.Errorf("its log has the configuration %+v", c)
	}
}
