package console

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/meta"
	"kaas/meta/config"
)

// A change is a POST that has passed admitChange. The page checks the caller's ACLs, lets the responsible broker
// run the change as a request of the caller, writes the audit line, and redirects, so that a reload repeats nothing.

var errChangesOff = errors.New("changes are off; set http.console.changes.enable=true on every broker")

// outcome is what became of a change. Code is that of Kafka's error.
type outcome struct {
	Code    int16
	Message string
	Offset  int64
	// Pending says that the change is stored, and not carried out yet.
	Pending bool
}

func (o *outcome) failure() string {
	cause := kerr.TypedErrorForCode(o.Code)
	return cause.Message + ": " + cmp.Or(o.Message, cause.Description)
}

// refusesChange says on the page why the caller may change nothing.
func (c *Console) refusesChange(p *page) bool {
	p.Static = true
	switch {
	case !c.Config.HTTPConsoleChangesEnable:
		p.notice("Not available: %v.", errChangesOff)
	case !p.LoggedIn && p.OffersLogin:
		p.notice("Changes need a login. Choose Log in.")
	case !p.LoggedIn:
		p.notice("Changes need a login. Set http.auth.users, or an authorizer and a user with a password.")
	default:
		return false
	}
	p.status = http.StatusForbidden
	return true
}

func (v Caller) session() codec.Session {
	return codec.Session{Principal: v.Principal, RemoteHost: v.Host, Listener: config.HTTPListener}
}

// requestAs runs a request of the caller on this broker.
func (c *Console) requestAs(ctx context.Context, caller Caller, request kmsg.Request) (kmsg.Response, error) {
	if !c.Config.HTTPConsoleChangesEnable {
		return nil, errChangesOff
	}
	return c.Broker.RequestAs(ctx, caller.session(), "kaas-console", request)
}

// conclude writes the audit line of a change, and reports whether it has succeeded. If not, the page says why.
func (c *Console) conclude(p *page, request string, change map[string]any, r reply) bool {
	result := "NONE"
	switch {
	case r.err != nil || r.Outcome == nil:
		result, p.status = "NO_RESPONSE", http.StatusServiceUnavailable
		p.notice("The change may or may not have been made; check before you repeat it: %v.", p.cause(r.err))
	case r.Outcome.Code != 0:
		result, p.status = kerr.TypedErrorForCode(r.Outcome.Code).Message, http.StatusConflict
		p.notice("%s", r.Outcome.failure())
	}
	// After a retriable error such as REQUEST_TIMED_OUT, a record may still become visible.
	p.mayHaveChanged = p.status != http.StatusConflict || kerr.IsRetriable(kerr.ErrorForCode(r.Outcome.Code))
	c.Audit(p.Principal, p.Host, config.HTTPListener, request, change, result)
	return result == "NONE"
}

func (p *page) offerProduce(topic string) {
	if p.offersChanges && p.may(auth.OperationWrite, auth.ResourceTopic, topic) && !meta.IsInternalTopicName(topic) {
		p.Actions = append(p.Actions, fact{Title: "Produce a message", Link: link("produce", "name", topic)})
	}
}
