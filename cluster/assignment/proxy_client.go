package assignment

import (
	"encoding/json"
	"errors"
	"math/rand/v2"
	"time"

	"kaas/internal/clock"
	"kaas/netio/peer"
)

// proxyRetry paces the attempts to reach a controller that has not answered.
var proxyRetry = clock.Backoff{First: assignmentPoll, Max: 2 * time.Second}

var errBypassed = errors.New("another broker may be the controller now")

// proxyClient is a broker's use of the proxy. It belongs to the goroutine of the FileLog.
type proxyClient struct {
	// address is the controller's. It is empty if there is none, or if it is this broker.
	address string
	// active is set while the controller answers. The log's files are not touched then.
	active bool
	// watch delivers the result of the open watch, and is nil if there is none.
	watch <-chan proxyResult

	failures int
	retryAt  time.Time
	// usedVolume and conflicted are for the fields UsedVolume and Retry of the next requests.
	usedVolume bool
	conflicted bool
	// unsettled is the number of an entry that the proxy may still link, having given no answer.
	unsettled int64
}

type proxyResult struct {
	proxyResponse
	err error
}

func (l *FileLog) send(address string, request proxyRequest) <-chan proxyResult {
	results := make(chan proxyResult, 1)
	request.From = l.self
	request.After = l.files.last
	body, err := json.Marshal(request)
	if err != nil {
		results <- proxyResult{err: err}
		return results
	}
	l.peers.Send(address, peer.Assignment, body, func(response []byte, err error) {
		result := proxyResult{err: err}
		if err == nil {
			result.err = json.Unmarshal(response, &result.proxyResponse)
		}
		results <- result
	})
	return results
}

// watchProxy keeps one request open at the controller of the current state.
func (l *FileLog) watchProxy() {
	c, state := &l.client, l.files.state
	address := ""
	controller := state.OfNode(state.Controller)
	if l.peers != nil && controller.Live() && controller.ID != l.self {
		address = controller.PeerAddress
	}
	if address != c.address {
		*c = proxyClient{address: address, unsettled: c.unsettled}
	}
	switch {
	case address == "" || c.watch != nil:
	case c.active:
		c.watch = l.send(address, proxyRequest{Action: actionWatch, UsedVolume: c.usedVolume})
		c.usedVolume = false
	case !time.Now().Before(c.retryAt):
		c.watch = l.send(address, proxyRequest{Action: actionRefresh})
	}
}

// watched takes the result of watchProxy's request.
func (l *FileLog) watched(result proxyResult) {
	c := &l.client
	c.watch = nil
	if !l.takeResult(result) || c.active {
		return
	}
	c.active = true
	c.usedVolume = true
	c.failures = 0
	if err := l.files.closeHead(); err != nil {
		l.files.logger.Debug("cannot close the head of the assignment log", "error", err)
	}
}

// leave makes the broker use the volume until a new request is answered.
func (c *proxyClient) leave() {
	c.active = false
	c.watch = nil
}

// takeResult applies the steps of a response. After a failure it leaves the proxy.
func (l *FileLog) takeResult(result proxyResult) (ok bool) {
	err := result.err
	if result.Error != "" {
		err = errors.New(result.Error)
	}
	if err == nil {
		err = l.files.takeSteps(result.Steps)
	}
	if err == nil {
		return true
	}
	c := &l.client
	if c.failures == 0 {
		l.files.logger.Debug("the controller does not serve the assignment log; using the volume",
			"error", err)
	}
	c.leave()
	c.retryAt = time.Now().Add(proxyRetry.Delay(c.failures))
	c.failures++
	return false
}

// takeSteps skips the steps that another response has brought already.
func (f *files) takeSteps(steps []step) error {
	for _, s := range steps {
		if s.From != f.last {
			continue
		}
		state, err := advance(f.state, s.Delta)
		if err != nil {
			return err
		}
		f.state, f.last = state, s.To
	}
	return nil
}

// call waits for the proxy's answer. The peer's connection has the timeout.
func (l *FileLog) call(request proxyRequest) proxyResult {
	request.Retry = l.client.conflicted
	l.client.conflicted = false
	select {
	case result := <-l.send(l.client.address, request):
		return result
	case <-l.bypass:
		return proxyResult{err: errBypassed}
	case <-l.closed:
		return proxyResult{err: ErrClosed}
	}
}

// readToEnd returns with a state that was the newest at some time during the call.
func (l *FileLog) readToEnd() error {
	if l.client.active && l.takeResult(l.call(proxyRequest{Action: actionRefresh})) {
		return nil
	}
	return l.files.catchUp(true)
}

// appendNext appends through the proxy or, failing that, on the volume. After errConflict the state
// has the entry that was first.
//
// A request that has failed may have been carried out, or may be later. The broker then competes
// with it for the same number, so that the change counts once. Its own attempt has another id: an
// entry must never return after its removal, or it would vouch for false ones.
func (l *FileLog) appendNext(next *State) error {
	f, c := &l.files, &l.client
	if !c.active || l.isProxy(next) {
		return l.appendOnVolume(next, rand.Uint64())
	}
	body, err := json.Marshal(deltaBetween(f.state, next))
	if err != nil {
		return err
	}
	base, id := f.last, rand.Uint64()
	result := l.call(proxyRequest{Action: actionAppend, ID: id, Delta: body})
	ok := l.takeResult(result)
	switch {
	case ok && result.Appended:
		return nil
	case f.last != base:
		c.conflicted = true
		return errConflict
	case result.err != nil:
		c.unsettled = base.number + 1
	}
	err = l.appendOnVolume(next, rand.Uint64())
	if conflict, ok := errors.AsType[conflictError](err); ok && conflict.id == id {
		return nil
	}
	return err
}
