package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/internal/bufpool"
	"kaas/internal/limits"
)

// localSessions numbers the sessions without a socket. Their ids have the highest bit, which no connection's has.
var localSessions atomic.Uint64

// localConnection has the quotas of a client, but no socket. So an overdrawn quota refuses requests,
// and does not delay the client's own connection.
func (b *Broker) localConnection(client codec.Session, clientID []byte) *connection {
	c := &connection{Session: client, observer: b.observer}
	c.ID, c.Context = 1<<63|localSessions.Add(1), c
	c.quota.Enter(b.Quotas, strings.TrimPrefix(c.Principal, auth.UserPrefix), c, b.Throttled)
	c.quota.Identify(clientID)
	return c
}

// RequestAs runs a request as if this client had sent it, so that its ACLs, the policies and its quotas apply.
// Fetches are not supported. If ctx ends first, the request may still take effect.
func (b *Broker) RequestAs(ctx context.Context, client codec.Session, clientID string, request kmsg.Request) (kmsg.Response, error) {
	c := b.localConnection(client, []byte(clientID))
	type result struct {
		response kmsg.Response
		err      error
	}
	done := make(chan result, 1)
	b.dispatchLocal(&c.Session, []byte(clientID), request, func(response kmsg.Response, err error) { done <- result{response, err} })
	select {
	case r := <-done:
		return r.response, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// dispatchLocal hands a request that came by no connection to its handler. done is called once, on any goroutine.
func (b *Broker) dispatchLocal(session *codec.Session, clientID []byte, request kmsg.Request, done func(kmsg.Response, error)) {
	api := b.registry.Load().Lookup(request.Key())
	if api == nil || !api.Serves(request.GetVersion()) {
		done(nil, fmt.Errorf("this broker does not serve %s", kmsg.NameForKey(request.Key())))
		return
	}
	body := request.AppendTo([]byte{})
	if body == nil {
		done(nil, fmt.Errorf("a name or value has more than %d bytes", limits.StringBytes))
		return
	}
	frame := bufpool.Get(0)
	frame.B = body
	sink := &localSink{response: request.ResponseKind(), done: done}
	r := codec.NewRequest(api, codec.Header{Key: api.Key, Version: request.GetVersion(), ClientID: clientID}, frame.B, frame, session, sink, time.Now(), nil)
	sink.headerBytes = r.ReplyHeaderBytes()
	if api.Class != codec.Pool {
		codec.Guarded(r, b.Logger, api.Handle)()
	} else if !b.submit(r, handlePooled) {
		r.Fail(errors.New("the admin workers are busy"))
	}
}

// localSink decodes the response.
type localSink struct {
	headerBytes int
	response    kmsg.Response
	err         error
	done        func(kmsg.Response, error)
}

// Bytes implements codec.Sink. Only fetches send more than one buffer.
func (s *localSink) Bytes(buf *bufpool.Buf) {
	// Decoded bytes and tagged fields point into their input, and the buffer is reused.
	s.err = s.response.ReadFrom(bytes.Clone(buf.B[s.headerBytes:]))
	buf.Release()
}

// Done implements codec.Sink.
func (s *localSink) Done() { s.done(s.response, s.err) }

// Drop implements codec.Sink.
func (s *localSink) Drop() { s.done(nil, errors.New("the request got no response")) }

// CloseConn implements codec.Sink.
func (s *localSink) CloseConn(err error) { s.done(nil, err) }

// IsFirst implements codec.Sink. A local request has no connection to wait in.
func (*localSink) IsFirst() bool { return true }

// addBacklog is netio.Conn.AddBacklog, for sessions without a socket too.
func (c *connection) addBacklog(bytes int32) {
	if c.conn != nil {
		c.conn.AddBacklog(bytes)
	}
}
