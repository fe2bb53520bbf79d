// Package peer carries requests between the brokers of a cluster, over mutual TLS with a key that is on
// the shared volume. Whoever can read that key can read all records too, so a peer is fully trusted.
//
// A broker has one connection to each peer that it calls. Requests reach their handlers in the order of
// Send, also across reconnects: a request that failed is handled before all later ones, or never.
// Responses come in the order in which handlers give them. docs/dev/formats/peer.md has the protocol.
package peer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"kaas/internal/budget"
	"kaas/internal/limits"
	"kaas/obs"
)

// Method says which handler gets a request. The numbers are part of the protocol.
type Method uint8

// The methods.
const (
	// WriteMarkers ends a transaction in partitions that the peer holds.
	WriteMarkers Method = 1
	// Enlist verifies or adds partitions of a transaction that the peer coordinates.
	Enlist Method = 2
	// Backlogs asks the holder of partitions how far committed offsets are behind.
	Backlogs Method = 3
	// Console asks for the peer's part of a page of the web console.
	Console Method = 4
	// Hold pauses or resumes the peer's transaction coordinators, for a backup.
	Hold Method = 5
	// ShareState calls the peer's share coordinator, or tells the leader of a share partition of new state.
	ShareState Method = 6
	// DeadLetters appends a batch to a partition of a dead-letter topic that the peer holds.
	DeadLetters Method = 7
	// Mirror runs a Kafka request of the broker that copies topics and group offsets from a source.
	Mirror Method = 8
	// FenceProof runs a step of the proof that two mounts see each other's writes to a fence.
	FenceProof Method = 9
	// Assignment reads, watches or appends to the assignment log through the controller.
	Assignment Method = 10
	// Schemas reads, watches or changes the topic _schemas on its leader, for the schema registry.
	Schemas Method = 11
)

// Handler serves one request, which it owns. It runs on the connection's goroutine and should not
// block. It calls respond once, on any goroutine. The caller gets the text of an error or a panic.
type Handler func(request []byte, respond func(response []byte, err error))

// Errors of Send.
var (
	ErrClosed     = errors.New("the connection is closed")
	ErrOverloaded = errors.New("too many requests are waiting")
	ErrTimeout    = errors.New("no response in time")
	ErrTooLarge   = errors.New("the message is too large")
)

// notServed is how every release answers a method that it has no handler for.
const notServed = "is not served; the broker is starting, or is of an older release"

// IsNotServed reports whether an error of Send says that the peer has no handler for the method.
func IsNotServed(err error) bool { return err != nil && strings.Contains(err.Error(), notServed) }

// Options configure a Node.
type Options struct {
	// Key is the cluster's secret of 32 random bytes.
	Key    []byte
	NodeID int32
	// Address is the value of peer.address. Empty means ListenerHost and any free port.
	Address string
	// ListenerHost and AdvertisedHost are those of the first Kafka listener. Either may be empty.
	ListenerHost, AdvertisedHost string
	// PodIP is the value of MY_POD_IP, or empty.
	PodIP  string
	Logger *slog.Logger
	// Memory is the share in which queued messages count, or nil.
	Memory *budget.Share
}

// Node is one broker's listener and its connections to other brokers.
type Node struct {
	id       int32
	address  string
	tls      *tls.Config
	listener net.Listener
	logger   *slog.Logger
	memory   *budget.Allowance
	// timeout bounds a request. Tests shorten it.
	timeout time.Duration
	// refusals and failures limit the log lines about incoming and outgoing connections.
	refusals obs.Limited
	failures obs.Limited
	handlers sync.Map // Method to Handler

	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu sync.Mutex
	// +checklocks:mu
	links map[string]*link
	// +checklocks:mu
	callers map[int32]*caller
}

// Listen accepts connections until Close.
func Listen(o Options) (*Node, error) {
	config, err := newTLSConfig(o.Key)
	if err != nil {
		return nil, fmt.Errorf("the key for connections between brokers: %w", err)
	}
	listener, err := net.Listen("tcp", cmp.Or(o.Address, net.JoinHostPort(o.ListenerHost, "0")))
	if err != nil {
		return nil, fmt.Errorf("cannot listen for other brokers; check peer.address: %w", err)
	}
	address, err := reachableAddress(listener.Addr().(*net.TCPAddr), o)
	if err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	n := &Node{
		id: o.NodeID, address: address, tls: config, listener: listener, logger: o.Logger, timeout: limits.PeerTimeout,
		links: map[string]*link{}, callers: map[int32]*caller{},
		memory: budget.NewAllowance(o.Memory, budget.PeerQueues),
	}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.running.Go(n.accept)
	return n, nil
}

func reachableAddress(bound *net.TCPAddr, o Options) (string, error) {
	if !bound.IP.IsUnspecified() {
		return bound.String(), nil
	}
	host := cmp.Or(o.PodIP, o.AdvertisedHost)
	if host == "" {
		var err error
		if host, err = os.Hostname(); err != nil {
			return "", fmt.Errorf("no address is known at which other brokers reach this one; put one into peer.address: %w", err)
		}
	}
	return net.JoinHostPort(host, strconv.Itoa(bound.Port)), nil
}

// Address is where other brokers reach this one.
func (n *Node) Address() string { return n.address }

// Handle sets the handler of a method. Until then its requests fail.
func (n *Node) Handle(method Method, handler Handler) { n.handlers.Store(method, handler) }

// Close ends all connections and fails the requests that wait. It may be called again.
func (n *Node) Close() {
	n.mu.Lock() // Send starts no goroutine after this
	n.cancel()
	n.mu.Unlock()
	_ = n.listener.Close() // it fails only if it is closed already
	n.running.Wait()
}
