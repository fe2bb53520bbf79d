package coordinators

import (
	"hash/maphash"
	"sync"
	"time"

	"kaas/codec"
	"kaas/internal/budget"
	"kaas/obs"
)

const (
	// While the memory for producers is short, a client gets paceBurst producer ids at once, and
	// then one for each paceInterval.
	paceBurst    = 10
	paceInterval = time.Second
	// paceLongestWait is well below the clients' request timeouts. One that would wait longer gets
	// a retriable error after this time.
	paceLongestWait = 3 * time.Second
	// paceLasts is how long the memory counts as short after a partition has last found it so.
	paceLasts = 30 * time.Second
	// paceClients is the size of the table. Clients with the same hash share a pace.
	paceClients = 1024
)

// producerPace slows down the clients that ask for many producer ids while the memory for producers
// is short. The memory that is left then goes to the others, also in the partitions of a flood.
type producerPace struct {
	share  *budget.Share
	warned obs.Limited

	mu sync.Mutex
	// +checklocks:mu
	shortages int64 // the share's, at the last request
	// +checklocks:mu
	shortUntil time.Time
	// paidUntil says for each client when the ids that it has got would all have been due. It is
	// nil until the memory is short.
	// +checklocks:mu
	paidUntil []time.Time
}

var paceSeed = maphash.MakeSeed()

// pacedClient tells applications apart, although each of their producers has its own connection.
// Digits do not count, because Java numbers the client ids of its producers.
func pacedClient(session *codec.Session, clientID []byte) uint64 {
	name := []byte(session.Principal + " " + session.RemoteHost + " ")
	for _, b := range clientID {
		if b < '0' || b > '9' {
			name = append(name, b)
		}
	}
	return maphash.Bytes(paceSeed, name)
}

// turn returns how long a request for a new id must wait, and whether it then gets one.
func (p *producerPace) turn(session *codec.Session, clientID []byte, now time.Time) (time.Duration, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if shortages := p.share.Shortages(); shortages != p.shortages {
		p.shortages, p.shortUntil = shortages, now.Add(paceLasts)
	}
	if !now.Before(p.shortUntil) {
		p.paidUntil = nil
		return 0, true
	}
	if p.paidUntil == nil {
		p.paidUntil = make([]time.Time, paceClients)
	}
	paidUntil := &p.paidUntil[pacedClient(session, clientID)%paceClients]
	owed := max(paidUntil.Sub(now), 0) + paceInterval
	wait := max(owed-paceBurst*paceInterval, 0)
	if wait > paceLongestWait {
		return paceLongestWait, false
	}
	*paidUntil = now.Add(owed)
	return wait, true
}
