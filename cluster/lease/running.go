package lease

import (
	"context"
	"time"

	"kaas/internal/clock"
	"kaas/kube/client"
	"kaas/meta/config"
)

// Running returns a broker of the cluster that still renews its Lease. If one has done so recently,
// it waits for the next renewal or the Lease's expiry. A Lease that looks expired is watched for
// two heartbeats, because its broker's clock may be wrong.
func Running(ctx context.Context, client *client.Client, cfg *config.Broker) (_ Broker, found bool, _ error) {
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
				left := record.watchTime(now, heartbeat)
				until = time.Now().Add(max(left, time.Until(until)))
			}
		}
		if !held || now.After(until) {
			return Broker{}, false, nil
		}
		if !clock.Sleep(ctx, heartbeat/2) {
			return Broker{}, false, context.Cause(ctx)
		}
	}
}

// watchTime is how long a Lease that is seen for the first time must stay unchanged to count as
// expired. Whatever the clocks say, a running broker renews it within that time.
func (r Record) watchTime(now time.Time, heartbeat time.Duration) time.Duration {
	if r.Duration == 0 {
		return 0 // released
	}
	return max(r.Duration-max(now.Sub(r.Renewed), 0), 2*heartbeat)
}
