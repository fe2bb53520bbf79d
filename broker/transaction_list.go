package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Transactions describes at most limit of the transactional ids that this broker coordinates, the open ones
// first. It does not ask the authorizer, and blocks.
func (b *Broker) Transactions(ctx context.Context, limit int) ([]kmsg.DescribeTransactionsResponseTransactionState, error) {
	return b.coordinators.Transactions(ctx, limit)
}
