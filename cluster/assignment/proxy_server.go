package assignment

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

const (
	// proxyWatchWait is how long a watch stays open at least if nothing changes. The next poll
	// answers it, so an answer also shows that the proxy can read the volume.
	proxyWatchWait = 2 * time.Second
	// proxyTurn is how long the proxy waits for a caller to repeat its change after a conflict.
	// Otherwise the controller's own appends, which need no round trip, could always be first.
	proxyTurn = 50 * time.Millisecond
	// proxySteps and proxyStepBytes bound the steps in memory. A caller that is further behind
	// reads the volume.
	proxySteps     = 256
	proxyStepBytes = 1 << 20
)

var (
	errNotProxy     = errors.New("this broker is not the controller")
	errUnknownEntry = errors.New("the caller's last entry is too old, or from another volume")
	errProxyWaits   = errors.New("the controller is waiting for the volume")
)

// proxyServer is the controller's side of the proxy. It belongs to the goroutine of the FileLog.
type proxyServer struct {
	// steps lead to last, whose state is state.
	steps     []step
	stepBytes int
	last      header
	state     *State

	watches []*proxyCall
	// heard has the time of each broker's last answered request.
	heard map[IncarnationID]time.Time
	// recallDue is set when another broker has used the log's files.
	recallDue bool
}

type proxyCall struct {
	proxyRequest
	arrived time.Time
	respond func(proxyResponse)
}

// handle is the peer.Handler. It passes a request to the goroutine of the FileLog.
func (l *FileLog) handle(request []byte, respond func([]byte, error)) {
	call := &proxyCall{arrived: time.Now()}
	if err := json.Unmarshal(request, &call.proxyRequest); err != nil {
		respond(nil, err)
		return
	}
	if call.Action == actionChanged {
		l.BypassProxy()
		respond(json.Marshal(proxyResponse{}))
		return
	}
	expired := make(chan struct{})
	timeout := time.AfterFunc(proxyTimeout, func() {
		close(expired)
		respond(nil, errProxyWaits)
	})
	call.respond = func(response proxyResponse) {
		if timeout.Stop() {
			respond(json.Marshal(response))
		}
	}
	var retries chan<- *proxyCall
	if call.Retry {
		retries = l.retries
	}
	go func() {
		select {
		case l.calls <- call:
		case retries <- call:
		case <-expired:
		case <-l.closed:
			call.respond(proxyResponse{Error: ErrClosed.Error()})
		}
	}()
}

// serveCall also serves the caller's next attempt after a conflict.
func (l *FileLog) serveCall(call *proxyCall) {
	if !errors.Is(l.answerCall(call), errConflict) {
		return
	}
	select {
	case retry := <-l.retries:
		_ = l.answerCall(retry) // the caller has the error
	case <-time.After(proxyTurn):
	}
}

func (l *FileLog) answerCall(call *proxyCall) error {
	s := &l.server
	err := l.execute(call)
	l.publishState()
	switch {
	case err != nil && !errors.Is(err, errConflict):
		call.respond(proxyResponse{Error: err.Error()})
	case call.Action == actionWatch && call.After == s.last:
		s.watches = append(s.watches, call)
	default:
		s.answer(call, call.Action == actionAppend && err == nil)
	}
	return err
}

func (l *FileLog) execute(call *proxyCall) error {
	f := &l.files
	if !l.isProxy(f.state) {
		return errNotProxy
	}
	l.server.recallDue = l.server.recallDue || call.UsedVolume
	switch call.Action {
	case actionWatch:
		return nil
	case actionRefresh:
		return f.catchUp(true)
	case actionAppend:
		if call.After != f.last {
			return errConflict
		}
		next, err := advance(f.state, call.Delta)
		if err != nil {
			return err
		}
		return l.appendOnVolume(next, call.ID)
	}
	return fmt.Errorf("the assignment log has no action %q in this release", call.Action)
}

func (s *proxyServer) answer(call *proxyCall, appended bool) {
	response := proxyResponse{Appended: appended}
	if call.After != s.last {
		first := slices.IndexFunc(s.steps, func(s step) bool { return s.From == call.After })
		if first < 0 {
			call.respond(proxyResponse{Error: errUnknownEntry.Error()})
			return
		}
		response.Steps = s.steps[first:]
	}
	s.heard[call.From] = time.Now()
	call.respond(response)
}

// answerWatches answers the watches that have been open for a time.
func (s *proxyServer) answerWatches(age time.Duration) {
	s.watches = slices.DeleteFunc(s.watches, func(call *proxyCall) bool {
		due := time.Since(call.arrived) >= age
		if due {
			s.answer(call, false)
		}
		return due
	})
}

// recordStep sends what is new in the state to the watches, and keeps it for later requests.
func (l *FileLog) recordStep() {
	f, s := &l.files, &l.server
	if s.last == f.last {
		return
	}
	if s.state == nil || !l.isProxy(s.state) || len(f.state.Incarnations) == 1 {
		s.steps, s.stepBytes = nil, 0
	} else if body, err := json.Marshal(deltaBetween(s.state, f.state)); err != nil {
		f.logger.Warn("cannot send a change to the other brokers; they read the volume", "error", err)
		s.steps, s.stepBytes = nil, 0
	} else {
		s.keep(step{From: s.last, To: f.last, Delta: body})
	}
	s.state, s.last = f.state, f.last
	s.answerWatches(0)
	maps.DeleteFunc(s.heard, func(id IncarnationID, _ time.Time) bool {
		return !s.state.Incarnations[id].Live()
	})
}

func (s *proxyServer) keep(newest step) {
	s.steps = append(s.steps, newest)
	s.stepBytes += len(newest.Delta)
	for len(s.steps) > proxySteps || s.stepBytes > proxyStepBytes {
		s.stepBytes -= len(s.steps[0].Delta)
		s.steps = slices.Delete(s.steps, 0, 1)
	}
}

// hearsFromAll reports whether each other live broker uses this one as its proxy, and so would
// announce an append of its own. One of an older release does neither.
func (l *FileLog) hearsFromAll() bool {
	for id, other := range l.files.state.Incarnations {
		if id != l.self && other.Live() && time.Since(l.server.heard[id]) > proxyTimeout {
			return false
		}
	}
	return l.peers != nil
}
