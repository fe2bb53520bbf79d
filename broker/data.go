package broker

import (
	"errors"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/purgatory"
	"kaas/broker/served"
	"kaas/codec"
	"kaas/internal/delay"
	"kaas/logstore"
	"kaas/logstore/remotelog"
	"kaas/netio"
	"kaas/obs"
)

// fetchColdWorkers read what is not in memory. Their queue is a chain through the operations, so it is
// bounded by the requests under way.
const fetchColdWorkers = 4

// dataPart is the state of produce, fetch and the offset lookups.
//
// Its goroutines are the timers of Fetch and Produce, and the cold workers. All end with stop.
type dataPart struct {
	sessions  fetchSessions
	purgatory purgatory.Purgatory
	decoders  decoders
	// invalidRecords has those that failed schema validation.
	invalidRecords invalidRecords
	// queuedProduces counts the requests in the queues of all connections.
	queuedProduces atomic.Int64
	// severalVolumes says that log.dirs spans several file systems or a network volume. One of them
	// may then block while the others work.
	severalVolumes   bool
	copiesRecords    bool // the store is on a network volume; see fetch_copy.go
	downloads        awaitedDownloads
	remoteLookups    remoteLookups
	produceDeadlines delay.Timers
	// cold runs what may wait for a disk or burn time: reads of what is not in
	// memory, lookups by time.
	cold delay.Queue
	// resident says whether records are in memory; tests replace it.
	resident func(*logstore.Slice) bool
	// faults limits the lines about storage that fails: at the rate of the requests
	// they would fill the disk that is left.
	faults obs.Limited
}

// dataAPIs is a list that APIs joins.
func (b *Broker) dataAPIs() []codec.API {
	return []codec.API{b.produceAPI(), b.fetchAPI(), b.listOffsetsAPI(), b.offsetForLeaderEpochAPI()}
}

// start runs in New.
func (d *dataPart) start(b *Broker) error {
	d.sessions.init(int(b.Config.MaxIncrementalFetchSessionCacheSlots), b.memory.Sessions, b.Clock)
	d.purgatory.Memory.Requests = b.memory.Requests
	d.resident = (*logstore.Slice).Resident
	d.severalVolumes = b.Store != nil && b.Store.SeveralVolumes()
	d.copiesRecords = b.Store != nil && b.Store.OnNetwork()
	d.remoteLookups.start(b.Logger)
	d.cold.Start(fetchColdWorkers)
	d.decoders.init(b.memory.LimitBytes)
	return nil
}

// stop ends the goroutines. answerParked comes first.
func (d *dataPart) stop() {
	d.purgatory.Deadlines.Stop()
	d.produceDeadlines.Stop()
	d.cold.Stop()
	d.sessions.expire(0)
}

// onColdWorker continues a request on a cold worker. The memory for responses bounds their queue.
func (b *Broker) onColdWorker(r *codec.Request, step func()) {
	b.data.cold.Push(&delay.Job{Run: b.guarded(r, step)})
}

// guarded wraps a step of a request that runs later, so that a panic fails only that request.
func (b *Broker) guarded(r *codec.Request, step func()) func() {
	return func() {
		defer r.Guard().Recover(b.Logger)
		step()
	}
}

// answerParked answers every parked fetch with what there is.
func (d *dataPart) answerParked() {
	d.purgatory.AnswerAll()
	d.remoteLookups.cancel()
}

// AnswerParked answers every request that waits by nature, and none waits from now
// on: fetches for data get what there is, members of groups for others
// NOT_COORDINATOR, after what the coordinators have under way is committed. It
// comes before the network is drained: they would hold the shutdown up for as long
// as they may wait.
func (b *Broker) AnswerParked() {
	b.data.answerParked()
	b.coordinators.Close()
}

var (
	_ logstore.Listener = (*Broker)(nil)
	_ netio.Storage     = (*Broker)(nil)
)

// Advanced implements logstore.Listener: it wakes the fetches of the partition, unless
// an event loop does in a moment.
func (b *Broker) Advanced(p *logstore.Partition) {
	if state := served.PartitionOf(p); state != nil && !state.Fetches.WakesDeferred() {
		b.wakeFetches(state)
	}
}

// Failed implements logstore.Listener. Waiting produces hear of it through their
// commit, waiting fetches are woken to find the error.
func (b *Broker) Failed(p *logstore.Partition, err error) {
	b.Logger.Error("partition is offline", "topic", p.Topic, "partition", p.ID, "error", err)
	if state := served.PartitionOf(p); state != nil {
		b.wakeFetches(state)
	}
}

// Resident implements netio.Storage.
func (b *Broker) Resident(r netio.FileRange) bool { return b.data.resident(sliceOf(r)) }

// Populate implements netio.Storage, by the cold workers.
func (b *Broker) Populate(r netio.FileRange, ready func()) {
	b.data.cold.Push(&delay.Job{Run: func() {
		sliceOf(r).Populate()
		ready()
	}})
}

// sliceOf is a slice of the same bytes that pins nothing.
func sliceOf(r netio.FileRange) *logstore.Slice {
	return &logstore.Slice{FD: r.FD, Offset: r.Offset, Len: r.Len, Mem: r.Mem}
}

// wakeFetches continues the Fetch and ShareFetch requests that wait for the partition. The caller
// holds no lock.
func (b *Broker) wakeFetches(p *served.Partition) {
	p.Fetches.Wake()
	for _, w := range p.Watchers() {
		w.LogChanged()
	}
}

// storageFault logs what no client can mend: an error of the disk, or one that
// nobody has given a code. The cache of remote records logs its own errors.
func (b *Broker) storageFault(what, topic string, partition int32, code *kerr.Error, err error) {
	if (code == kerr.UnknownServerError || code == kerr.KafkaStorageError) && !errors.Is(err, remotelog.ErrUnreadable) {
		b.data.faults.Warn(b.Logger, what, "topic", topic, "partition", partition, "error", err)
	}
}

// checkLeaderEpoch compares the epoch that a client knows with the partition's
// (KIP-320); -1 is none.
func checkLeaderEpoch(log *logstore.Partition, current int32) error {
	if current == -1 {
		return nil
	}
	switch epoch := log.LeaderEpoch(); {
	case current < epoch:
		return kerr.FencedLeaderEpoch
	case current > epoch:
		return kerr.UnknownLeaderEpoch
	}
	return nil
}
