package admin

import (
	"container/list"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"kaas/internal/contain"
)

// Pool runs admin requests: at most workers at a time, at most queue more
// accepted. Submit never blocks.
//
// A request that only waits (for the image to show its topic) parks: it keeps
// its place among the accepted ones and gives its turn to another.
type Pool struct {
	logger *slog.Logger
	turns  chan struct{} // capacity: workers; holding one token is having the turn
	limit  int           // workers + queue
	// Context ends with Close: whoever waits gives up.
	ctx    context.Context
	cancel context.CancelFunc

	// idle is closed, with mu held, when accepted is 0 after Close.
	idle chan struct{}

	mu sync.Mutex
	// +checklocks:mu
	accepted int
	// +checklocks:mu
	closed bool
	// waiters has a *poolWaiter for each call of SubmitWait that found the pool full, oldest first.
	// +checklocks:mu
	waiters list.List
}

type poolWaiter struct {
	work     func()
	accepted chan struct{}
}

// NewPool makes a pool without goroutines.
func NewPool(workers, queue int, logger *slog.Logger) *Pool {
	p := &Pool{logger: logger, turns: make(chan struct{}, max(workers, 1)), limit: max(workers, 1) + max(queue, 0), idle: make(chan struct{})}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// Submit accepts a function to run, or refuses it (false) when the pool is full
// or closed.
func (p *Pool) Submit(work func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.accept(work)
}

// +checklocks:p.mu
func (p *Pool) accept(work func()) bool {
	if p.closed || p.accepted == p.limit {
		return false
	}
	p.accepted++
	go p.run(work)
	return true
}

// SubmitWait is Submit that waits its turn while the pool is full, until ctx ends or the pool closes.
func (p *Pool) SubmitWait(ctx context.Context, work func()) bool {
	p.mu.Lock()
	if p.accept(work) {
		p.mu.Unlock()
		return true
	}
	waiter := &poolWaiter{work, make(chan struct{})}
	place := p.waiters.PushBack(waiter)
	p.mu.Unlock()
	select {
	case <-waiter.accepted:
	case <-ctx.Done():
	case <-p.ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-waiter.accepted:
		return true
	default:
		p.waiters.Remove(place)
		return false
	}
}

func (p *Pool) run(work func()) {
	p.turns <- struct{}{}
	defer p.leave()
	// Requests come with their own guard. Other work has nobody to tell, and Run logs the panic.
	_ = contain.Request.Run(p.logger, func() error {
		work()
		return nil
	})
}

// leave passes the place of finished work to the oldest waiter.
func (p *Pool) leave() {
	<-p.turns
	p.mu.Lock()
	defer p.mu.Unlock()
	p.accepted--
	if first := p.waiters.Front(); first != nil && p.accept(first.Value.(*poolWaiter).work) {
		close(p.waiters.Remove(first).(*poolWaiter).accepted)
	}
	if p.closed && p.accepted == 0 {
		close(p.idle)
	}
}

// Context ends when the pool closes.
func (p *Pool) Context() context.Context { return p.ctx }

// Park runs wait without the turn. Only inside a function that Submit runs.
func (p *Pool) Park(wait func()) {
	<-p.turns
	defer func() { p.turns <- struct{}{} }()
	wait()
}

// ParkIfSlow runs work, and gives up the turn while work takes longer than patience. Only inside a
// function that Submit runs; work must not park.
func (p *Pool) ParkIfSlow(patience time.Duration, work func()) {
	parked := make(chan struct{})
	timer := time.AfterFunc(patience, func() {
		<-p.turns
		close(parked)
	})
	defer func() {
		if !timer.Stop() {
			<-parked
			p.turns <- struct{}{}
		}
	}()
	work()
}

// Waiting returns how many requests are accepted or wait for a place, for a gauge.
func (p *Pool) Waiting() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.accepted + p.waiters.Len()
}

// Close refuses new work, lets the waiting give up and waits for all, at most
// until ctx ends.
func (p *Pool) Close(ctx context.Context) error {
	p.mu.Lock()
	if !p.closed {
		p.closed = true
		if p.accepted == 0 {
			close(p.idle)
		}
	}
	p.mu.Unlock()
	p.cancel()
	select {
	case <-p.idle:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("admin requests are still running: %w", ctx.Err())
	}
}
