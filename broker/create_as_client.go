package broker

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/auth/quota"
	"kaas/codec"
	"kaas/meta"
)

// createTopicsAs runs a CreateTopics request as if the client of cause had sent it, so that its ACLs,
// the policies, its quota and the audit log apply. It does not block and keeps nothing of cause.
// done is called once, on any goroutine.
func (b *Broker) createTopicsAs(cause *codec.Request, request *kmsg.CreateTopicsRequest, done func(*kmsg.CreateTopicsResponse, error)) {
	if api := b.registry.Load().Lookup(request.Key()); api != nil {
		request.Version = api.MaxVersion
	}
	client, clientID := &representedClient{creator: b.TopicCreator}, slices.Clone(cause.ClientID)
	client.quota.Enter(b.Quotas, strings.TrimPrefix(cause.Session.Principal, auth.UserPrefix), client, b.Throttled)
	client.quota.Identify(clientID)
	session := &codec.Session{Context: client, Principal: cause.Session.Principal, RemoteHost: cause.Session.RemoteHost, Listener: cause.Session.Listener}
	b.dispatchLocal(session, clientID, request, func(response kmsg.Response, err error) {
		created, _ := response.(*kmsg.CreateTopicsResponse)
		done(created, err)
	})
}

// representedClient has the quotas of a client without its connection. An overdrawn quota refuses
// the topics, and must not delay the client's heartbeats.
type representedClient struct {
	quota   quota.Connection
	creator meta.TopicCreator
}

// Quota implements quota.Holder.
func (c *representedClient) Quota() *quota.Connection { return &c.quota }

// Mute implements quota.Muter. There is no connection to mute.
func (*representedClient) Mute(time.Duration) {}

// AutoCreator tells the handler that the client has not asked for the topics itself.
func (c *representedClient) AutoCreator() meta.TopicCreator { return c.creator }
