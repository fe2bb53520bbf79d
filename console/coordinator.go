package console

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/lag"
	"kaas/console/records"
	"kaas/meta"
)

// A page that waits for a coordinator holds one of the consoleRequests.
const (
	// groupPageWait is short, because that page updates itself.
	groupPageWait = 2 * time.Second
	// resetWait covers all steps of a reset.
	resetWait = 10 * time.Second
)

// describeGroup is this broker's answer to locateGroup.
func (c *Console) describeGroup(ctx context.Context, id string) (a answer, err error) {
	for range 2 {
		a.Members, err = c.Broker.Members(ctx, id)
		if records.IsCoordinatorError(err) {
			return answer{NotCoordinator: true}, nil
		}
		groups := c.groups(ctx, &a)
		if at := slices.IndexFunc(groups, func(g lag.Group) bool { return g.ID == id }); at >= 0 {
			a.Group = &groups[at]
			break
		}
		c.lags.forget() // they may be from before the group came to this broker
	}
	return a, err
}

// locateGroup asks all brokers once, and returns the coordinator's reply and all replies. The error
// is GROUP_ID_NOT_FOUND, or COORDINATOR_NOT_AVAILABLE if no broker can tell.
func (c *Console) locateGroup(id string) (*reply, []reply, error) {
	replies := c.askAll(question{Kind: "group", Name: id})
	absent := c.Images.Load().Topic(meta.ConsumerOffsetsTopic) == nil
	for _, r := range replies {
		if r.Group != nil {
			return &r, replies, nil
		}
		absent = absent || r.err == nil && !r.NotCoordinator
	}
	if absent {
		return nil, replies, kerr.GroupIDNotFound
	}
	return nil, replies, kerr.CoordinatorNotAvailable
}

// findGroup returns the reply of the group's coordinator, or nil if it has refused the page.
func (c *Console) findGroup(p *page, id string, wait time.Duration) *reply {
	var replies []reply
	found, err := records.RetryCoordinator(c.ctx, wait, func() (found *reply, err error) {
		found, replies, err = c.locateGroup(id)
		return found, err
	})
	p.noticeFailures(replies)
	if errors.Is(err, kerr.GroupIDNotFound) {
		p.status = http.StatusNotFound
		p.notice("No group of this name with members or offsets was found.")
	} else if err != nil {
		p.status = http.StatusServiceUnavailable
		p.notice("The group's coordinator is moving, loading or down. Try again in a moment.")
	}
	return found
}

// askCoordinator sends a change of a group to the broker first, and follows the group if it moves.
// A change without an answer may have been made, and is not repeated.
func (c *Console) askCoordinator(first int32, q question, wait time.Duration) reply {
	last := reply{answer: answer{Outcome: &outcome{Code: kerr.CoordinatorNotAvailable.Code}}}
	node := c.node(first)
	r, _ := records.RetryCoordinator(c.ctx, wait, func() (reply, error) { // the reply has the error
		if node == nil {
			if found, _, err := c.locateGroup(q.Name); err == nil {
				node = c.node(found.node)
			}
		}
		if node != nil {
			last = c.ask(node, q)
			node = nil
		}
		if last.err != nil || last.Outcome == nil {
			return last, nil
		}
		return last, kerr.ErrorForCode(last.Outcome.Code)
	})
	return r
}
