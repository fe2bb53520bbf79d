package coordinators

import (
	"context"
	"errors"
	"time"

	"kaas/internal/limits"
	"kaas/netio/peer"
)

// HoldTransactions keeps the transaction coordinators of all brokers from appending, until release is called
// or for limits.BackupHoldTime. A backup needs such a moment. A broker that does not answer in time is left out.
func (c *Coordinators) HoldTransactions(ctx context.Context) (release func()) {
	ctx, cancel := context.WithTimeout(ctx, limits.BackupHoldTime/4) // the others are waiting already
	defer cancel()
	c.hold(true)
	for answers, left := c.mode.holdPeers(true); left > 0 && ctx.Err() == nil; left-- {
		select {
		case <-answers:
		case <-ctx.Done():
		}
	}
	return func() {
		c.hold(false)
		c.mode.holdPeers(false)
	}
}

func (c *Coordinators) hold(held bool) {
	var d time.Duration
	if held {
		d = limits.BackupHoldTime
	}
	c.transactions.Hold(d)
}

func (alone) holdPeers(bool) (<-chan error, int) { return nil, 0 }

func (c *cluster) holdPeers(held bool) (<-chan error, int) {
	request := []byte{0}
	if held {
		request[0] = 1
	}
	live := c.Log.Current().Live()
	answers, asked := make(chan error, len(live)), 0
	for _, other := range live {
		if other.ID != c.Self {
			asked++
			c.send(other, peer.Hold, request, func(_ []byte, err error) { answers <- err })
		}
	}
	return answers, asked
}

func (c *cluster) serveHold(request []byte, respond func([]byte, error)) {
	if len(request) == 0 {
		respond(nil, errors.New("the request to hold transactions is empty"))
		return
	}
	c.coordinators.hold(request[0] != 0)
	respond(nil, nil)
}
