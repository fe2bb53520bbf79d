package brokerlease

import (
	"context"
	"time"

	"kaas/internal/k8s/kubeclient"
	"kaas/meta/config"
)

// Running returns a broker of the cluster that still renews its Lease. If one has done so recently,
// it waits for the next renewal or the Lease's expiry.
func Running(ctx context.Context, client *kubeclient.Client, cfg *config.Broker) (_ Broker, found bool, _ error) {
	_, heartbeat := timing(cfg)
	var first Record
	for {
		record, err := newestRecord(ctx, client, cfg, func(Broker) bool { return true })
		switch {
		case err != nil:
			return Broker{}, false, err
		case !first.Renewed.IsZero() && record.Renewed.After(first.Renewed) && record.Duration > 0:
			return record.Broker, true, nil
		case first.Renewed.IsZero():
			first = record
		}
		// The newest record may be a release by one broker while others go on.
		if time.Since(record.Renewed).Abs() >= max(record.Duration, 2*heartbeat) {
			return Broker{}, false, nil
		}
		select {
		case <-time.After(heartbeat / 2):
		case <-ctx.Done():
			return Broker{}, false, context.Cause(ctx)
		}
	}
}
