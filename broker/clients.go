package broker

import (
	"context"
	"math"
	"time"

	"kaas/broker/served"
	"kaas/broker/traffic"
	"kaas/internal/clock"
	"kaas/internal/limits"
)

// frameLengthBytes precede each request.
const frameLengthBytes = 4

// Clients implements traffic.Source.
func (b *Broker) Clients(_ context.Context, query traffic.Query) (traffic.Result, error) {
	return b.meters.List(query, traffic.Viewer{All: true}, math.MaxInt, time.Now()), nil
}

// ClientsPage returns one page of the clients that a viewer may see.
func (b *Broker) ClientsPage(query traffic.Query, viewer traffic.Viewer) traffic.Result {
	return b.meters.List(query, viewer, limits.ClientsPerPage, time.Now())
}

// countRequest converts the time once a second, because that costs more than the counting. The
// meter's windows begin on whole seconds.
func (c *connection) countRequest(frameBytes int) {
	if second := c.receivedAt.Unix(); second != c.meterSecond {
		c.meterMs, c.meterSecond = clock.MonotonicMillis(c.receivedAt), second
	}
	c.meter.Request(c.meterMs, frameLengthBytes+frameBytes)
}

// CountRead implements sharefetch.Conn.
func (c *connection) CountRead(p *served.Partition, bytes int) {
	p.BytesOut.Add(int64(bytes))
	c.meter.Read(c.coarseMillis(), &p.TopicID, p.TopicName, bytes)
}

func (c *connection) coarseMillis() int64 {
	if c.conn == nil {
		return 0
	}
	return c.conn.CoarseMillis()
}

// quotaMuter is a connection as its quotas see it. Other pauses are not throttling.
type quotaMuter connection

// Mute implements quota.Muter.
func (c *quotaMuter) Mute(pause time.Duration) {
	c.meter.Throttled(time.Now(), pause)
	(*connection)(c).Mute(pause)
}
