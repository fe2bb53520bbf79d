package broker

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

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
	clientID := slices.Clone(cause.ClientID)
	c := b.localConnection(codec.Session{
		Principal: cause.Session.Principal, RemoteHost: cause.Session.RemoteHost, Listener: cause.Session.Listener,
	}, clientID)
	c.autoCreator = b.TopicCreator
	b.dispatchLocal(&c.Session, clientID, request, func(response kmsg.Response, err error) {
		created, _ := response.(*kmsg.CreateTopicsResponse)
		done(created, err)
	})
}

// AutoCreator tells the handler whether the client has asked for the topics itself.
func (c *connection) AutoCreator() meta.TopicCreator { return c.autoCreator }
