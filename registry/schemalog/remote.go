package schemalog

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"kaas/internal/limits"
	"kaas/netio/peer"
	"kaas/registry"
)

const (
	// answerWithin keeps a request from reaching limits.PeerTimeout, which would fail all others
	// on its connection, such as transaction markers.
	answerWithin = limits.PeerTimeout - time.Second
	// watchWait is how long a watch waits for news.
	watchWait = 2 * time.Second
)

// remote is a leader on another broker.
type remote struct {
	peers   *peer.Node
	address string
}

// fetch implements leader.
func (r remote) fetch(ctx context.Context, at position) (chunk, error) {
	body, err := r.call(ctx, encodePosition([]byte{actionFetch}, at))
	if err != nil {
		return chunk{}, err
	}
	c, err := decodeChunk(body)
	if err != nil {
		return chunk{}, failed(registry.ErrStorage, "%v", err)
	}
	return c, nil
}

// submit implements leader.
func (r remote) submit(ctx context.Context, change []byte) ([]byte, error) {
	if len(change) >= limits.PeerMessageBytes {
		return nil, failed(registry.ErrTooLarge, "it has %d bytes; make the change in smaller steps", len(change))
	}
	return r.call(ctx, append([]byte{actionSubmit}, change...))
}

func (r remote) call(ctx context.Context, request []byte) ([]byte, error) {
	answered := make(chan answer, 1)
	r.peers.Send(r.address, peer.Schemas, request, func(body []byte, err error) {
		switch {
		case peer.IsNotServed(err):
			err = notYet("the broker at %s holds it, and is starting, has the schema registry off, or is of an "+
				"older release; turn the registry on in all brokers, and try again", r.address)
		case err != nil:
			lost := failed(registry.ErrNoLeader, "%v; try again", err)
			lost.repeat = request[0] != actionSubmit // a change may have arrived
			err = lost
		default:
			body, err = decodeAnswer(body)
		}
		answered <- answer{body, err}
	})
	return awaitAnswer(ctx, answered)
}

// watch is a follower's request to be told of the next commit. At most one is under way to a leader.
type watch struct {
	address string
	pending *atomic.Bool
}

func (w *watch) renew(to remote, end int64, wake func()) {
	if w.address == to.address && w.pending.Load() {
		return
	}
	pending := new(atomic.Bool)
	pending.Store(true)
	*w = watch{to.address, pending}
	request := encodePosition([]byte{actionWatch}, position{end: end})
	to.peers.Send(to.address, peer.Schemas, request, func(_ []byte, err error) {
		pending.Store(false)
		if err != nil { // the round reports it; a watch that fails at once must not make a busy loop
			time.AfterFunc(retryFirst, wake)
			return
		}
		wake()
	})
}

// serve is the peer.Handler. The receiver never forwards a request.
func (l *Log) serve(request []byte, respond func([]byte, error)) {
	// A read of the volume can outlast its context. Only the first response counts.
	late := time.AfterFunc(answerWithin, func() {
		respond(encodeAnswer(nil, failed(registry.ErrNoLeader, "its leader is too slow; try again")), nil)
	})
	peer.RespondLater(l.o.Logger, respond, func() ([]byte, error) {
		defer late.Stop()
		ctx, cancel := context.WithTimeout(l.ctx, answerWithin)
		defer cancel()
		body, err := l.answer(ctx, request)
		if _, known := errors.AsType[*failure](err); err != nil && !known {
			return nil, err
		}
		return encodeAnswer(body, err), nil
	})
}

func (l *Log) answer(ctx context.Context, request []byte) ([]byte, error) {
	if len(request) == 0 {
		return nil, errMalformed
	}
	p := l.local.Load()
	if p == nil {
		return nil, errMoving
	}
	action, body := request[0], request[1:]
	if action == actionSubmit {
		return p.submit(ctx, body)
	}
	at, err := decodePosition(body)
	if err != nil {
		return nil, err
	}
	switch action {
	case actionFetch:
		c, err := p.fetch(ctx, at)
		return encodeChunk(&c), err
	case actionWatch:
		l.awaitNews(ctx, p, at.end)
		return nil, nil
	}
	return nil, fmt.Errorf("the action %d of the schema registry is unknown; finish the upgrade of all brokers", action)
}

// awaitNews returns when the log is committed beyond end or has left, or after watchWait. The
// leader runs a round after each such change.
func (l *Log) awaitNews(ctx context.Context, p *local, end int64) {
	ctx, cancel := context.WithTimeout(ctx, watchWait)
	defer cancel()
	for ctx.Err() == nil {
		next := l.nextRound()
		if l.local.Load() != p || p.log.HighWatermark() > end {
			return
		}
		select {
		case <-next.done:
		case <-ctx.Done():
		}
	}
}
