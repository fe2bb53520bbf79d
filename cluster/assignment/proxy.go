package assignment

import (
	"encoding/json"
	"time"

	"kaas/internal/limits"
	"kaas/internal/parallel"
	"kaas/netio/peer"
)

// The controller is the other brokers' proxy for the log: it reads and appends for them.
//
// A client of CephFS that has looked into a directory holds a capability on it, and a new name
// there waits until each holder has returned its own. A dead node returns nothing for a minute. If
// every broker polled the log, the death of any node would stop all appends, including the one that
// declares it dead. Polls also cost money on managed volumes.
//
// The proxy changes who makes the system calls, and nothing else. An append is still one link on
// the volume, so a broker may use the volume itself at any time. It does so whenever the controller
// does not answer, and then tells the others to look there too.
//
// A copy of the volume has the same peer key and addresses. So each process appends its start to
// its own volume before Connect, and the proxy serves only callers whose last entry it has seen
// since then. Both volumes then have the later of the two starts, which makes them one.

// proxyTimeout is shorter than the timeout of a peer's connection, which fails all its requests.
const proxyTimeout = limits.PeerTimeout - time.Second

// Peers is a *peer.Node.
type Peers interface {
	Handle(peer.Method, peer.Handler)
	Send(address string, method peer.Method, request []byte, done func([]byte, error))
}

// proxyAction is what a request asks for. The values are part of the protocol between brokers.
type proxyAction string

const (
	actionRefresh proxyAction = "refresh" // read up to the end of the log
	actionWatch   proxyAction = "watch"   // answer when there is a new entry, or after a while
	actionAppend  proxyAction = "append"  // append Delta if After is the last entry
	actionChanged proxyAction = "changed" // to any broker: the caller has appended by itself
)

type proxyRequest struct {
	Action proxyAction   `json:"action"`
	From   IncarnationID `json:"from"`
	// After is the last entry that the caller knows.
	After header          `json:"after"`
	ID    uint64          `json:"id,omitempty,string"`
	Delta json.RawMessage `json:"delta,omitempty"`
	// Retry says that the caller's last append has met a conflict.
	Retry bool `json:"retry,omitempty"`
	// UsedVolume says that the caller has used the log's files since its last watch.
	UsedVolume bool `json:"usedVolume,omitempty"`
}

type proxyResponse struct {
	// Steps lead from After to the proxy's last entry.
	Steps    []step `json:"steps,omitempty"`
	Appended bool   `json:"appended,omitempty"`
	// Error differs from a failed request in that the proxy will do nothing more for it.
	Error string `json:"error,omitempty"`
}

// step is the difference between the states after two true entries.
type step struct {
	From  header          `json:"from"`
	To    header          `json:"to"`
	Delta json.RawMessage `json:"delta"`
}

// connection is the argument of Connect.
type connection struct {
	peers Peers
	self  IncarnationID
}

// Connect makes the log use the controller as its proxy, and be the others' proxy while this broker
// is the controller. Call it once, after the start of self has been appended.
func (l *FileLog) Connect(peers Peers, self IncarnationID) {
	peers.Handle(peer.Assignment, l.handle)
	select {
	case l.connections <- connection{peers, self}:
	case <-l.closed:
	}
}

// BypassProxy makes the log read the volume now, and until the controller has answered again. It
// does not block.
func (l *FileLog) BypassProxy() { parallel.Signal(l.bypass) }

// isProxy reports whether this broker is the controller in a state.
func (l *FileLog) isProxy(state *State) bool {
	controller := state.OfNode(state.Controller)
	return controller != nil && controller.ID == l.self
}

// announce tells the other brokers of an entry that the proxy has not made.
func (l *FileLog) announce() {
	if l.peers == nil {
		return
	}
	for _, other := range l.files.state.Live() {
		if other.ID != l.self && other.PeerAddress != "" {
			// The result does not matter: a broker that misses this learns it from the next poll.
			l.send(other.PeerAddress, proxyRequest{Action: actionChanged})
		}
	}
}
