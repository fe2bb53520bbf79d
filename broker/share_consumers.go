package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/broker/fetchreply"
	"kaas/broker/served"
	"kaas/broker/sharefetch"
	"kaas/codec"
	"kaas/logstore"
	"kaas/netio/peer"
)

// Package sharefetch serves ShareFetch and ShareAcknowledge. This file gives it what they have in common
// with Fetch and ListOffsets.

// startShareConsumers runs after the coordinators have started.
func (b *Broker) startShareConsumers() {
	b.shares = sharefetch.New(sharefetch.Options{
		Host:          shareHost{b},
		Catalog:       &b.catalog,
		Images:        b.Images,
		Config:        b.Config,
		Logs:          b.Store,
		Clock:         b.Clock,
		Logger:        b.Logger,
		Faults:        &b.data.faults,
		Purgatory:     &b.data.purgatory,
		ColdWorkers:   &b.data.cold,
		GroupMemory:   b.memory.Groups,
		SessionMemory: b.memory.Sessions,
		TopicCreator:  b.TopicCreator,
	})
	b.shares.UseStateStore(b.coordinators.ShareState())
	if c := b.Cluster; c != nil && c.Peers != nil {
		b.shares.Cluster = &sharefetch.Cluster{Log: c.Log, Self: c.Self, Peers: c.Peers}
		c.Peers.Handle(peer.DeadLetters, b.shares.ServeDeadLetters)
	}
}

func (b *Broker) shareAPIs() []codec.API {
	fetch, acknowledge := b.shares.FetchAPI(), b.shares.AcknowledgeAPI()
	fetch.Handle = b.offLoopWhenLarge(fetch.Handle)
	acknowledge.Handle = b.offLoopWhenLarge(acknowledge.Handle)
	return []codec.API{fetch, acknowledge}
}

// shareHost implements sharefetch.Host.
type shareHost struct{ broker *Broker }

func (h shareHost) MayRead(r *codec.Request, resource auth.ResourceType, name string) bool {
	return h.broker.allowed(r, auth.OperationRead, resource, name)
}

func (h shareHost) NodeEndpoints(s *codec.Session) []byte { return h.broker.nodeEndpoints(s) }
func (h shareHost) Resident(s *logstore.Slice) bool       { return h.broker.data.resident(s) }

func (h shareHost) ReadError(p *served.Partition, offset int64, err error) *kerr.Error {
	return h.broker.readError(p, offset, err)
}

func (h shareHost) WakeAfterDownload(p *served.Partition, done <-chan struct{}) {
	h.broker.data.downloads.wakeAfter(h.broker, awaitedDownload{p, done})
}

func (shareHost) WhenVisible(partitions []*served.Partition, then func()) (waits bool) {
	var ends uncommittedEnds
	for _, p := range partitions {
		ends.add(p)
	}
	if len(ends) == 0 {
		return false
	}
	ends.whenVisible(then)
	return true
}

func (h shareHost) OffsetForTime(log *logstore.Partition, timestampMs int64, done func(int64, error)) (started bool) {
	lookups := &h.broker.data.remoteLookups
	if !lookups.admit() {
		return false
	}
	go func() {
		ctx, cancel := context.WithTimeout(lookups.ctx, h.broker.remoteLookupTimeout())
		defer cancel()
		found := kmsg.ListOffsetsResponseTopicPartition{Offset: log.HighWatermark()}
		err := lookups.run(ctx, &remoteLookup{log, timestampMs}, logstore.ReadUncommitted, &found)
		done(found.Offset, err)
	}()
	return true
}

var _ sharefetch.Conn = (*connection)(nil)

// Closed implements sharefetch.Conn.
func (c *connection) Closed() bool { return c.closed.Load() }

// CopyMemory implements sharefetch.Conn.
func (c *connection) CopyMemory() *fetchreply.CopyMemory { return &c.copies }

// ShareState implements sharefetch.Conn.
func (c *connection) ShareState() *sharefetch.ConnState { return &c.shareState }
