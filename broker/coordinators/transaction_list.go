package coordinators

import (
	"context"
	"errors"
	"slices"

	"kaas/coord"
	"kaas/coord/txn"
)

// Transactions describes at most limit transactional ids, the open ones first. It does not ask the authorizer,
// and blocks. With an error, it returns those of the shards that have answered.
func (c *Coordinators) Transactions(ctx context.Context, limit int) (_ []describedTransaction, err error) {
	type part struct {
		open, ended []describedTransaction
		err         error
	}
	shards := c.transactions.Shards()
	parts := make(chan part, len(shards))
	for _, shard := range shards {
		c.transactions.Submit(shard, coord.Event[*txn.Machine]{
			Run: func(m *txn.Machine, t *coord.Turn) {
				open, ended := m.DescribeAll(limit)
				parts <- part{open, ended, nil}
			},
			Refused: func(err error) { parts <- part{err: err} },
		})
	}
	var open, ended []describedTransaction
	for range shards {
		select {
		case p := <-parts:
			open, ended = append(open, p.open...), append(ended, p.ended...)
			open, ended = open[:min(len(open), limit)], ended[:min(len(ended), limit)]
			if p.err != nil && !errors.Is(p.err, coord.ErrNotCoordinator) {
				err = p.err
			}
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return slices.Concat(open, ended[:min(len(ended), limit-len(open))]), err
}
