package broker

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/internal/base/bufpool"
	"kaas/meta"
	"kaas/quota"
)

// createTopicsAs runs a CreateTopics request as if the client of cause had sent it, so that its ACLs,
// the policies, its quota and the audit log apply. It does not block and keeps nothing of cause.
// done is called once, on any goroutine.
func (b *Broker) createTopicsAs(cause *codec.Request, request *kmsg.CreateTopicsRequest, done func(*kmsg.CreateTopicsResponse, error)) {
	api := b.registry.Load().Lookup(request.Key())
	if api == nil {
		done(nil, errors.New("this broker does not serve CreateTopics"))
		return
	}
	request.Version = api.MaxVersion
	frame := bufpool.Get(0)
	frame.B = request.AppendTo(frame.B[:0])
	header := codec.Header{Key: api.Key, Version: request.Version, ClientID: slices.Clone(cause.ClientID)}

	client := &representedClient{creator: b.TopicCreator}
	client.quota.Enter(b.Quotas, strings.TrimPrefix(cause.Session.Principal, auth.UserPrefix), client, b.Throttled)
	client.quota.Identify(header.ClientID)
	session := &codec.Session{Context: client, Principal: cause.Session.Principal, RemoteHost: cause.Session.RemoteHost, Listener: cause.Session.Listener}

	sink := &creationSink{response: request.ResponseKind().(*kmsg.CreateTopicsResponse), done: done}
	r := codec.NewRequest(api, header, frame.B, frame, session, sink, time.Now(), nil)
	sink.headerBytes = r.ReplyHeaderBytes()
	if !b.submit(r, handlePooled) {
		r.Fail(errors.New("the admin workers are busy"))
	}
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

// creationSink decodes the response.
type creationSink struct {
	headerBytes int
	response    *kmsg.CreateTopicsResponse
	err         error
	done        func(*kmsg.CreateTopicsResponse, error)
}

// Bytes implements codec.Sink. Respond sends one buffer.
func (s *creationSink) Bytes(buf *bufpool.Buf) {
	s.err = s.response.ReadFrom(buf.B[s.headerBytes:])
	buf.Release()
}

// Done implements codec.Sink.
func (s *creationSink) Done() { s.done(s.response, s.err) }

// Drop implements codec.Sink.
func (s *creationSink) Drop() { s.done(nil, errors.New("CreateTopics gave no response")) }

// CloseConn implements codec.Sink.
func (s *creationSink) CloseConn(err error) { s.done(nil, err) }
