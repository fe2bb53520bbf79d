package mirror

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/netio/peer"
)

// versions has the requests that a copier sends to its own cluster.
var versions = map[kmsg.Key]int16{
	kmsg.DescribeConfigs:         4,
	kmsg.CreateTopics:            7,
	kmsg.CreatePartitions:        3,
	kmsg.IncrementalAlterConfigs: 1,
	kmsg.FindCoordinator:         4,
	kmsg.ListGroups:              5,
	kmsg.OffsetFetch:             8,
	kmsg.Fetch:                   12,
	kmsg.OffsetCommit:            8,
	kmsg.ConsumerGroupHeartbeat:  1,
	kmsg.ListTransactions:        0,
}

// Cluster sends Kafka requests to the brokers of this cluster, without a listener or a login. So
// topics and offsets are written by the same handlers as a client's, with their checks, policies
// and audit lines.
type Cluster struct {
	// NodeID is this broker, and Local runs a request in it.
	NodeID int32
	Local  func(context.Context, kmsg.Request) (kmsg.Response, error)
	// Peers is nil outside cluster mode. PeerAddress returns "" for a broker that is not live.
	Peers       *peer.Node
	PeerAddress func(node int32) string
}

// ServePeers lets the other brokers send requests to this one.
func (c *Cluster) ServePeers() {
	c.Peers.HandleBlocking(peer.Mirror, c.servePeer)
}

// A message to a peer is the key and the version of a request, and its body.
const peerHeaderBytes = 4

func (c *Cluster) servePeer(message []byte) ([]byte, error) {
	if len(message) < peerHeaderBytes {
		return nil, errors.New("the request is too short")
	}
	key := kmsg.Key(binary.BigEndian.Uint16(message))
	if _, known := versions[key]; !known {
		return nil, fmt.Errorf("mirroring sends no request with the key %d", key)
	}
	request := key.Request()
	request.SetVersion(int16(binary.BigEndian.Uint16(message[2:])))
	if err := request.ReadFrom(message[peerHeaderBytes:]); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	response, err := c.Local(ctx, request)
	if err != nil {
		return nil, err
	}
	return response.AppendTo(nil), nil
}

func (c *Cluster) self() ownBroker             { return c.broker(c.NodeID) }
func (c *Cluster) broker(node int32) ownBroker { return ownBroker{c, node} }

// ownBroker is a kmsg.Requestor for one broker of this cluster.
type ownBroker struct {
	cluster *Cluster
	node    int32
}

// Request implements kmsg.Requestor.
func (b ownBroker) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request.SetVersion(versions[kmsg.Key(request.Key())])
	if b.node == b.cluster.NodeID {
		return b.cluster.Local(ctx, request)
	}
	response, err := b.forward(ctx, request)
	if err != nil {
		return nil, fmt.Errorf("broker %d: %w", b.node, err)
	}
	return response, nil
}

func (b ownBroker) forward(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	address := ""
	if b.cluster.Peers != nil {
		address = b.cluster.PeerAddress(b.node)
	}
	if address == "" {
		return nil, errors.New("it is not running")
	}
	message := binary.BigEndian.AppendUint16(nil, uint16(request.Key()))
	message = binary.BigEndian.AppendUint16(message, uint16(request.GetVersion()))
	response, done := request.ResponseKind(), make(chan error, 1)
	b.cluster.Peers.Send(address, peer.Mirror, request.AppendTo(message), func(body []byte, err error) {
		if err == nil {
			err = response.ReadFrom(bytes.Clone(body)) // tagged fields point into their input
		}
		done <- err
	})
	select {
	case err := <-done:
		return response, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
