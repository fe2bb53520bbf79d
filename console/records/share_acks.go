package records

import (
	"context"
	"time"
)

// flushInterval is how often acknowledgements that wait for a retry are sent again.
const flushInterval = 500 * time.Millisecond

// ShareConsumer is a *kgo.Client in a share group.
type ShareConsumer interface {
	FlushAcks(context.Context) error
}

// FlushAcks waits until all acknowledgements of a share consumer have a result, or ctx ends.
//
// While the share coordinator moves, an acknowledgement gets a retriable error. franz-go 1.22 then
// keeps it for the next flush or fetch. A client that has fetched ahead sends no fetch before the
// next poll, so a single flush would never return.
func FlushAcks(ctx context.Context, client ShareConsumer) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, flushInterval)
		err := client.FlushAcks(attempt) // it fails only with its context
		cancel()
		if err == nil || ctx.Err() != nil {
			return err
		}
	}
}
