package backup

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/logstore/layout"
	"kaas/meta"
)

const (
	// backupPassesBeforeHold is how many passes of a cut may see a transaction end before the coordinators
	// are asked to pause. backupHoldInterval separates two pauses.
	backupPassesBeforeHold = 3
	backupHoldInterval     = time.Second
	// backupNetworkReaders is how many log ends are read at once from a network volume. A shorter
	// round is more likely to see no transaction end.
	backupNetworkReaders = 64
)

// cut finds log ends that a crash of all brokers could have left. The logs are read one after the
// other while they grow, so it reads again each log that a later record depends on:
//
//   - An offset commit depends on the records of its partition.
//   - The state of a share partition does too. It names a topic id, so all partitions are read after it.
//   - A record depends on its schema, so _schemas is read after each pass over other partitions.
//   - A transaction's Prepare record depends on its records, and its Complete record on its markers.
//   - Those records and markers depend on the transaction log, which is therefore read last.
type cut struct {
	logger       *slog.Logger
	readers      int
	transactions []*partitionLog
	offsets      []*partitionLog
	shares       []*partitionLog
	data         []*partitionLog
	schemas      []*partitionLog
	byName       map[string]*partitionLog

	// tolerant leaves a log's error in its failure and goes on with the others.
	tolerant bool
	// beforeRead makes visible what the brokers have acknowledged so far. It may be nil.
	beforeRead func() error
	// hold may be nil; see ArchiverOptions.Hold.
	hold     func(context.Context) (release func())
	nextHold time.Time // the earliest; the last hold may have been for an earlier cut

	mu sync.Mutex
	// +checklocks:mu
	stale map[*partitionLog]bool
	// +checklocks:mu
	prepared map[string][]string // by record key: the partitions of a transaction that is being completed
	// needed has the names that were marked, also those of unknown partitions. all stands for every name.
	// +checklocks:mu
	needed map[string]bool
	// +checklocks:mu
	all bool
}

func newCut(logs map[string]*partitionLog) *cut {
	c := &cut{stale: map[*partitionLog]bool{}, prepared: map[string][]string{}, needed: map[string]bool{}, all: true}
	c.use(logs)
	return c
}

// use replaces the logs of the cut.
func (c *cut) use(logs map[string]*partitionLog) {
	c.readers, c.byName, c.transactions, c.offsets, c.shares, c.data = 1, logs, nil, nil, nil, nil
	c.schemas = nil
	for name, l := range logs {
		switch topic, _, _ := layout.ParsePartitionDir(name); topic {
		case meta.TransactionStateTopic:
			c.transactions = append(c.transactions, l)
		case meta.ConsumerOffsetsTopic:
			c.offsets = append(c.offsets, l)
		case meta.ShareGroupStateTopic:
			c.shares = append(c.shares, l)
		case meta.SchemasTopic:
			c.schemas = append(c.schemas, l)
		default:
			c.data = append(c.data, l)
		}
		if !l.volume.Local {
			c.readers = backupNetworkReaders
		}
	}
}

// find reads all logs, and returns after a pass in which no transaction has ended.
func (c *cut) find(ctx context.Context) error {
	for _, logs := range [][]*partitionLog{c.transactions, c.offsets, c.shares, c.data} {
		if err := c.read(ctx, logs, nil); err != nil {
			return err
		}
	}
	return c.settle(ctx)
}

// settle reads the marked logs and those that they depend on, until a pass has seen no transaction end.
func (c *cut) settle(ctx context.Context) error {
	h := holder{hold: c.hold, next: c.nextHold, logger: c.logger}
	defer func() { h.release(); c.nextHold = h.next }()
	for pass := 0; ; pass++ {
		if pass >= backupPassesBeforeHold {
			h.beforePass(ctx)
		}
		c.takeStale(c.schemas) // marked or not, they are read
		if err := c.read(ctx, c.schemas, nil); err != nil {
			return err
		}
		if err := c.read(ctx, c.transactions, c.seeTransaction); err != nil {
			return err
		}
		if c.settled() {
			return nil
		}
		if err := c.read(ctx, c.takeStale(c.offsets), c.seeOffset); err != nil {
			return err
		}
		if shares := c.takeStale(c.shares); len(shares) > 0 { // they have moved or appeared
			if err := c.read(ctx, shares, nil); err != nil {
				return err
			}
			c.markAll(false)
		}
		if err := c.read(ctx, c.takeStale(c.data), nil); err != nil {
			return err
		}
	}
}

// read brings logs up to date and passes their new records to see.
func (c *cut) read(ctx context.Context, logs []*partitionLog, see func(*batch.Record)) error {
	if err := context.Cause(ctx); err != nil || len(logs) == 0 {
		return err
	}
	if c.beforeRead != nil {
		if err := c.beforeRead(); err != nil {
			return err
		}
	}
	return each(logs, c.readers, func(l *partitionLog) error {
		if l.failure == nil {
			l.failure = l.guard(c.logger, "archive.read", func() error { return c.readLog(ctx, l, see) })
		}
		if c.tolerant {
			return context.Cause(ctx)
		}
		return l.failure
	})
}

func (c *cut) readLog(ctx context.Context, l *partitionLog, see func(*batch.Record)) error {
	var seeBatch func(batch.View)
	if seen := l.end(); see != nil {
		seeBatch = func(v batch.View) {
			if v.LastOffset() >= seen {
				c.seeBatch(v, seen, see)
				seen = v.LastOffset() + 1
			}
		}
	}
	l.rewound = false
	err := l.catchUp(ctx, seeBatch)
	for retries := 0; retries < 3 && isTransient(err); retries++ { // cheaper than a new cut
		err = l.catchUp(ctx, seeBatch)
	}
	if l.rewound && see != nil { // other records may have taken the offsets of those that were seen
		c.markAll(true)
	}
	return err
}

func (c *cut) seeBatch(v batch.View, expected int64, see func(*batch.Record)) {
	if v.BaseOffset() != expected || v.RecordCount() != v.LastOffsetDelta()+1 { // compaction was faster
		c.markAll(true)
	}
	if v.IsControl() {
		return
	}
	records, err := v.Records(limits.BackupFileBytes)
	if err == nil {
		for records.Next() {
			see(records.Record())
		}
		err = records.Err()
		records.Close()
	}
	if err != nil {
		c.markAll(true)
	}
}

func (c *cut) seeTransaction(r *batch.Record) {
	if r.Value == nil {
		return
	}
	value := kmsg.NewTxnMetadataValue()
	if value.ReadFrom(r.Value) != nil {
		c.markAll(true)
		return
	}
	var names []string
	switch value.State {
	case kmsg.TransactionStatePrepareCommit, kmsg.TransactionStatePrepareAbort:
		names = []string{}
		for _, t := range value.Topics {
			for _, p := range t.Partitions {
				names = append(names, layout.PartitionDir(t.Topic, p))
			}
		}
		c.swapPrepared(string(r.Key), names)
	case kmsg.TransactionStateCompleteCommit, kmsg.TransactionStateCompleteAbort:
		if names = c.swapPrepared(string(r.Key), nil); names == nil { // prepared before the cut began
			c.markAll(false)
		}
	}
	c.mark(names...)
}

func (c *cut) seeOffset(r *batch.Record) {
	var key kmsg.OffsetCommitKey
	if key.ReadFrom(r.Key) == nil && (key.Version == 0 || key.Version == 1) { // other versions are group state
		if key.Topic != meta.ConsumerOffsetsTopic && key.Topic != meta.TransactionStateTopic && key.Topic != meta.ShareGroupStateTopic {
			c.mark(layout.PartitionDir(key.Topic, key.Partition))
		}
	}
}

func (c *cut) swapPrepared(key string, names []string) (before []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before, c.prepared[key] = c.prepared[key], names
	return before
}

// mark notes logs that must be read again. A partition that is not known here is new, and is left to
// the caller.
func (c *cut) mark(names ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range names {
		if c.needed[name] = true; c.byName[name] != nil {
			c.stale[c.byName[name]] = true
		}
	}
}

// markAll is for a record whose partitions are unknown. missed says that records were not seen.
func (c *cut) markAll(missed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all = true; missed {
		clear(c.prepared)
	}
	for _, logs := range [][]*partitionLog{c.offsets, c.data, c.schemas} {
		for _, l := range logs {
			c.stale[l] = true
		}
	}
}

func (c *cut) settled() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.transactions { // they have just been read
		delete(c.stale, l)
	}
	return len(c.stale) == 0
}

// takeStale returns the logs among these that must be read again.
func (c *cut) takeStale(logs []*partitionLog) (stale []*partitionLog) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range logs {
		if c.stale[l] {
			stale = append(stale, l)
			delete(c.stale, l)
		}
	}
	return stale
}

// takeNeeded reports whether the cut has come to depend on one of these partitions since the last call.
// It always depends on the transaction log and on the schemas.
func (c *cut) takeNeeded(names []string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	needed := false
	for _, name := range names {
		topic, _, _ := layout.ParsePartitionDir(name)
		needed = needed || c.all || c.needed[name] || topic == meta.TransactionStateTopic || topic == meta.SchemasTopic
	}
	c.all = false
	clear(c.needed)
	return needed
}
