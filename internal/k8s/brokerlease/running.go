package brokerlease

import (
	"context"
	"time"

	"kaas/internal/k8s/kubeclient"
	"kaas/meta/config"
)

// Running returns a broker of the cluster that still renews its Lease. If one has done so recently,
// it waits for the next renewal or the Lease's expiry. A Lease that looks expired is watched for
// two heartbeats, because its broker's clock may be wrong.
func Running(ctx context.Context, client *kubeclient.Client, cfg *config.Broker) (_ Broker, found bool, _ error) {
	_, heartbeat := timing(cfg)
	first := map[int32]time.Time{} // the stated renewals, by broker id
	var until time.Time
	for {
		now := time.Now()
		records, err := listRecords(ctx, client, cfg, func(Broker) bool { return true })
		if err != nil {
			return Broker{}, false, err
		}
		held := false
		for _, record := range records {
			if record.Duration == 0 {
				continue // released
			}
			held = true
			stated, known := first[record.Broker.ID]
			if known && !stated.Equal(record.Renewed) {
				return record.Broker, true, nil
			}
			if !known {
				first[record.Broker.ID] = record.Renewed
				left := max(record.Duration-now.Sub(record.Renewed).Abs(), 2*heartbeat)
				until = time.Now().Add(max(left, time.Until(until)))
			}
		}
		if !held || now.After(until) {
			return Broker{}, false, nil
		}
		select {
		case <-time.After(heartbeat / 2):
		case <-ctx.Done():
			return Broker{}, false, context.Cause(ctx)
		}
	}
}
