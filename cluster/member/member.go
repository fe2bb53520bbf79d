// Package member is one broker's side of the cluster protocol. It makes the log store hold what the
// assignment gives to this broker, and offers the open logs to the observer.
//
// Three queues run side by side, so that a long takeover does not prolong a planned move: one opens
// partitions of which this broker is the Holder, one takes over from dead holders, and one moves
// partitions away. Each derives its work from the assignment alone. A resumed incarnation therefore
// finishes what the last process left half done in the same way as a step that has failed.
//
// docs/dev/member.md has the steps.
package member

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"kaas/cluster/assignment"
	"kaas/cluster/sharedvolume"
	"kaas/internal/parallel"
	"kaas/logstore"
	"kaas/meta"
	"kaas/obs"
)

// memberWorkers is how many partitions are created, taken over, released or adopted at a time.
// Their syncs overlap. The throttle may allow fewer.
const memberWorkers = 32

// Options configure a Member. All fields are required.
type Options struct {
	Log     assignment.Log
	Self    assignment.IncarnationID
	NodeID  int32
	Store   *logstore.Store
	Volumes Volumes
	Broker  Broker
	// ServesSchemas lets the topic of the schema registry move as early as those of the coordinators.
	ServesSchemas bool
	// Drain is controller.Drain.
	Drain func(*assignment.Change, assignment.IncarnationID)
	// End ends the incarnation. It is called when it is not known where a partition's directory is.
	End func(error)
	// TookOver and Moved are told of completed takeovers and moves, with the other side's node ids. They must not block.
	TookOver func(from []int32, partitions int)
	Moved    func(to []int32, partitions int)
	Logger   *slog.Logger
	Metrics  *obs.Registry
}

// Volumes is a *sharedvolume.Pool.
type Volumes interface {
	Dir(volume string, id assignment.IncarnationID) (string, bool)
	Seal(assignment.IncarnationID) error
	WriteSizes(assignment.IncarnationID, sharedvolume.Sizes) error
}

// Broker is a *broker.Broker.
type Broker interface {
	Serve(topic meta.UUID, index int32, log *logstore.Partition)
	Withdraw(topic meta.UUID, index int32)
	Settle(context.Context) error
	Demand(topic meta.UUID, index int32) (forPartition, forTopic bool)
}

// Member follows the assignment for one incarnation.
type Member struct {
	Options
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	metrics metrics

	opens     *queue
	takeovers *queue
	moves     *queue
	throttle  throttle
	// sources has the dead log directories for which takeovers wait. Owner: takeovers.
	sources map[sourceKey]*source
	// released has the partitions that were renamed away, until the assignment says so. Owner: moves.
	released map[key]int32 // the epoch in which they were held

	mu sync.Mutex
	// offered has what was passed to Broker.Serve. A nil log is one that cannot be opened.
	// +checklocks:mu
	offered map[key]*logstore.Partition
}

type key struct {
	topic meta.UUID
	index int32
}

// partition is a partition as one version of the assignment has it.
type partition struct {
	key
	name  string
	phase assignment.TopicPhase
	assignment.Partition
}

func (p partition) String() string { return fmt.Sprintf("%s-%d", p.name, p.index) }

func (p partition) lead(epoch int32) logstore.Lead {
	return logstore.Lead{Topic: p.name, TopicID: p.topic, Partition: p.index, LeaderEpoch: epoch}
}

func partitionOf(topic *assignment.Topic, index int) partition {
	return partition{key{topic.ID, int32(index)}, topic.Name, topic.Phase, topic.Partitions[index]}
}

func lookUp(state *assignment.State, k key) (partition, bool) {
	if topic := state.Topics[k.topic]; topic != nil && int(k.index) < len(topic.Partitions) {
		return partitionOf(topic, int(k.index)), true
	}
	return partition{}, false
}

// unchanged returns p as the state has it, if it still has the same Holder and Epoch. It is the
// comparison of every compare-and-swap.
func unchanged(state *assignment.State, p partition) (partition, bool) {
	now, ok := lookUp(state, p.key)
	return now, ok && now.Holder == p.Holder && now.Epoch == p.Epoch
}

// appendNode adds the node id of an incarnation, unless the state has forgotten it.
func appendNode(nodes []int32, state *assignment.State, id assignment.IncarnationID) []int32 {
	if incarnation := state.Incarnations[id]; incarnation != nil {
		return append(nodes, incarnation.NodeID)
	}
	return nodes
}

func edit(c *assignment.Change, p partition) *assignment.Partition {
	return &c.EditTopic(p.topic).Partitions[p.index]
}

// New returns a Member that does nothing yet.
func New(o Options) *Member {
	m := &Member{Options: o, sources: map[sourceKey]*source{}, released: map[key]int32{}, offered: map[key]*logstore.Partition{}}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.throttle.confirmFence = o.Store.ConfirmFence
	m.opens = newQueue(m, steps{
		message: "a partition cannot be opened and is offline; retrying",
		needs:   m.needsOpening, prepare: m.open, record: m.recordOpened,
		// Adoptions come at the pace of takeovers and moves, and requests are held for them.
		throttled: func(p partition) bool { return !p.Created },
	})
	m.takeovers = newQueue(m, steps{
		message: "a partition cannot be taken over and is offline; retrying",
		needs:   m.needsTakeover, prepare: m.takeOver, record: m.recordTakeovers,
		scanned: m.forgetSources, admit: m.admitTakeover,
		throttled: func(partition) bool { return true },
	})
	m.moves = newQueue(m, steps{
		message: "a partition cannot be moved; retrying",
		needs:   m.needsMove, record: wholeBatch(m.move),
	})
	m.metrics.register(m)
	return m
}

// Recover tries once to open all that this node holds. It runs before the broker's start. What fails is
// retried after Start, so the only error is that of ctx.
func (m *Member) Recover(ctx context.Context) error {
	for _, q := range []*queue{m.moves, m.takeovers, m.opens} {
		q.runOnce(ctx)
	}
	return ctx.Err()
}

// Start follows the assignment until Stop. The broker must have started.
func (m *Member) Start() {
	for _, run := range []func(context.Context){m.opens.run, m.takeovers.run, m.moves.run, m.hurryForArrivals, m.upkeep} {
		m.running.Go(func() { run(m.ctx) })
	}
}

// Stop waits for the steps under way.
func (m *Member) Stop() {
	m.cancel()
	m.running.Wait()
}

var errDead = errors.New("this broker has been declared dead")

// update appends to the assignment, unless this incarnation is Dead.
func (m *Member) update(ctx context.Context, change func(*assignment.Change)) (*assignment.State, error) {
	state, err := m.Log.Update(ctx, func(c *assignment.Change) error {
		if c.IsDead(m.Self) {
			return errDead
		}
		change(c)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("append to the assignment: %w", err)
	}
	return state, nil
}

// dir returns the log directory of an incarnation on a partition's volume.
func (m *Member) dir(p partition, id assignment.IncarnationID) (string, error) {
	dir, ok := m.Volumes.Dir(p.Volume, id)
	if !ok {
		return "", fmt.Errorf("its volume %s is not in log.dirs of this broker", p.Volume)
	}
	return dir, nil
}

// inStore returns the partition's log if its directory is in place here.
func (m *Member) inStore(p partition) *logstore.Partition {
	if log := m.Store.Get(p.name, p.index); log != nil && log.TopicID == p.topic {
		return log
	}
	return nil
}

// served returns the partition's log if it is offered to the broker and still open.
func (m *Member) served(p partition) *logstore.Partition {
	m.mu.Lock()
	defer m.mu.Unlock()
	if log := m.offered[p.key]; log == m.inStore(p) {
		return log
	}
	return nil
}

func (m *Member) offer(k key, log *logstore.Partition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if before, ok := m.offered[k]; !ok || before != log {
		m.offered[k] = log
		m.Broker.Serve(k.topic, k.index, log)
	}
}

func (m *Member) withdraw(k key) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.offered, k)
	m.Broker.Withdraw(k.topic, k.index)
}

// inParallel returns the errors of work by the index of the partition.
func inParallel(partitions []partition, work func(i int, p partition) error) []error {
	return parallel.Map(len(partitions), memberWorkers, func(i int) error {
		return work(i, partitions[i])
	})
}

// failRest gives err to the partitions that have no error yet.
func failRest(errs []error, err error) []error {
	for i := range errs {
		if errs[i] == nil {
			errs[i] = err
		}
	}
	return errs
}
