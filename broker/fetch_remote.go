package broker

import (
	"sync"

	"kaas/broker/served"
	"kaas/internal/clock"
	"kaas/logstore/remotelog"
)

// A read of a remote segment that is not in the cache starts a download and returns at once. The fetch
// treats that partition as one without new records: the others are answered as usual, and if there is
// nothing to answer with, it is parked until the end of the download wakes it.

// awaitedDownloads has one goroutine for each download that fetches of a partition wait for.
type awaitedDownloads struct {
	mu sync.Mutex
	// +checklocks:mu
	all map[awaitedDownload]struct{}
}

type awaitedDownload struct {
	partition *served.Partition
	done      <-chan struct{}
}

// awaitDownload reports whether the error of a read says that the records are on their way.
func (p *fetchPartition) awaitDownload(b *Broker, err error) bool {
	pending := remotelog.PendingOf(err)
	if pending == nil {
		return false
	}
	p.download = pending.Done()
	b.data.downloads.wakeAfter(b, awaitedDownload{p.state, p.download})
	return true
}

func (a *awaitedDownloads) wakeAfter(b *Broker, d awaitedDownload) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, awaited := a.all[d]; awaited {
		return
	}
	if a.all == nil {
		a.all = map[awaitedDownload]struct{}{}
	}
	a.all[d] = struct{}{}
	go func() {
		<-d.done
		a.mu.Lock()
		delete(a.all, d)
		a.mu.Unlock()
		b.wakeFetches(d.partition)
	}()
}

// downloadEnded covers the time between a read and the parking, in which a wake finds no fetch.
func (p *fetchPartition) downloadEnded() bool {
	if p.download == nil {
		return false
	}
	select {
	case <-p.download:
		return true
	default:
		return false
	}
}

// allowForDownloads lets a fetch that has nothing to return wait for the bucket for at least
// remote.fetch.max.wait.ms, as in Kafka. Otherwise a client that does not wait would spin.
func (o *fetchOperation) allowForDownloads() {
	if o.linked || o.readable > 0 {
		return
	}
	o.maxWait = max(o.maxWait, clock.FromMillis(o.broker.Config.CurrentRemoteFetchMaxWaitMs()))
	o.minBytes = max(o.minBytes, 1)
}
