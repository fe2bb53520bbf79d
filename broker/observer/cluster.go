package observer

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"slices"
	"sync"

	"kaas/broker/served"
	"kaas/cluster/assignment"
	"kaas/internal/clock"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/watch"
)

// In a cluster the observer opens no log. cluster/member does, and offers it with Serve. A topic
// is in the view and the image while it has a resource and is Active in the assignment. One of its
// partitions is served while this broker is its Holder and its log is offered.

// Cluster is what the observer knows of the cluster.
type Cluster struct {
	// Log says which broker holds which partition.
	Log assignment.Log
	// Self is this broker's incarnation.
	Self assignment.IncarnationID
	// Cache is the store that Options.Resources names.
	Cache Cache
	// Liveness may be nil.
	Liveness Liveness
}

// Liveness knows of a broker's failure before the assignment does, which may wait for the volume.
// Its methods must not block.
type Liveness interface {
	// HasFailed reports whether a broker is due to be declared dead. That can become false again.
	HasFailed(*assignment.Incarnation) bool
	// Changed returns a channel that is closed when HasFailed may have another result.
	Changed() <-chan struct{}
}

// inCluster is the mode of a broker in a cluster. cluster_resources.go has the rest of it.
type inCluster struct {
	*Cluster
	o     *Observer
	index assignment.Index

	// task runs applyAssignment, which rest keeps from taking all of the observer's time.
	task    *watch.Task
	rest    clock.PassDelay
	watcher sync.WaitGroup
	stopped chan struct{}

	// These five are what the view and the image reflect. The observer's goroutine owns them.
	state      *assignment.State
	brokers    []meta.BrokerInfo
	controller int32
	// reachable maps the incarnations that are in brokers to their node ids.
	reachable map[assignment.IncarnationID]int32
	// unlisted is the value of failed that brokers reflects.
	unlisted map[assignment.IncarnationID]bool

	mu sync.Mutex
	// offered has the logs that may be served. A nil log is one that cannot be opened.
	// +checklocks:mu
	offered map[partitionKey]*logstore.Partition
	// dirty are the topics whose offers have changed since the last applyAssignment.
	// +checklocks:mu
	dirty map[meta.UUID]bool
	// failed are the brokers that the assignment takes for alive although they have failed. Clients that
	// were sent to these would wait for their own timeouts, long after the failover.
	// +checklocks:mu
	failed map[assignment.IncarnationID]bool
}

type partitionKey struct {
	topic meta.UUID
	index int32
}

func newInCluster(o *Observer) *inCluster {
	m := &inCluster{
		Cluster: o.Cluster,
		o:       o,
		stopped: make(chan struct{}),
		offered: map[partitionKey]*logstore.Partition{},
		dirty:   map[meta.UUID]bool{},
	}
	m.task = o.loop.NewTask(m.applyAfterRest)
	return m
}

// inCluster is for the methods that only a broker in a cluster may call.
func (o *Observer) inCluster() *inCluster { return o.mode.(*inCluster) }

// Serve offers an open log of which this broker is the Holder. A nil log says that the partition
// cannot be opened. Serve does not block, and may be called before Start.
func (o *Observer) Serve(topic meta.UUID, index int32, log *logstore.Partition) {
	m := o.inCluster()
	m.mu.Lock()
	m.offered[partitionKey{topic, index}] = log
	m.dirty[topic] = true
	m.mu.Unlock()
	m.task.Trigger()
}

// Withdraw takes back the offer of Serve. The partition may be served until Settle returns.
func (o *Observer) Withdraw(topic meta.UUID, index int32) {
	m := o.inCluster()
	m.mu.Lock()
	delete(m.offered, partitionKey{topic, index})
	m.dirty[topic] = true
	m.mu.Unlock()
	m.task.Trigger()
}

// Settle returns when the view and the image reflect the current assignment and all earlier calls of
// Serve and Withdraw, and the Listener has been told.
func (o *Observer) Settle(ctx context.Context) error {
	done := make(chan struct{})
	err := o.loop.Submit(ctx, func(context.Context) {
		defer close(done)
		o.inCluster().applyAssignment()
	})
	if err != nil {
		return err
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (m *inCluster) withBrokers(image *meta.Image) *meta.Image {
	return image.WithBrokers(m.brokers, m.controller)
}

// admit leaves a topic that is not Active to a later applyAssignment.
func (m *inCluster) admit(_ string, id meta.UUID, _ bool) bool { return m.active(id) }

func (m *inCluster) active(id meta.UUID) bool {
	topic := m.state.Topics[id]
	return topic != nil && topic.Phase == assignment.Active
}

// start begins to follow the assignment.
func (m *inCluster) start(alone *meta.Image) *meta.Image {
	m.state = m.Log.Current()
	m.listBrokers()
	version := m.state.Version
	m.watcher.Go(func() { m.watch(version) })
	image := m.withBrokers(alone)
	image.Clustered = true
	return image
}

func (m *inCluster) stop() {
	select {
	case <-m.stopped:
	default:
		close(m.stopped)
	}
	m.watcher.Wait()
}

// watch wakes the observer for each state after a version, and when a broker fails or recovers.
func (m *inCluster) watch(version int64) {
	for {
		var liveness <-chan struct{}
		if m.Liveness != nil {
			liveness = m.Liveness.Changed()
		}
		state := m.Log.Current()
		if m.updateFailed(state) || state.Version != version {
			version = state.Version
			m.task.Trigger()
		}
		select {
		case <-m.Log.Changed(version):
		case <-liveness:
		case <-m.stopped:
			return
		}
	}
}

func (m *inCluster) updateFailed(state *assignment.State) (changed bool) {
	failed := map[assignment.IncarnationID]bool{}
	for id, incarnation := range state.Incarnations {
		if m.Liveness != nil && m.Liveness.HasFailed(incarnation) {
			failed[id] = true
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	changed = !maps.Equal(failed, m.failed)
	m.failed = failed
	return changed
}

// listBrokers derives the brokers and the controller that clients are told. An incarnation has
// endpoints once its listeners are open.
func (m *inCluster) listBrokers() {
	self := m.o.configuredBroker()
	m.brokers = nil
	m.reachable = map[assignment.IncarnationID]int32{m.Self: self.ID}
	for _, i := range m.state.Live() {
		if i.ID == m.Self || i.NodeID == self.ID || len(i.Endpoints) == 0 || m.unlisted[i.ID] {
			continue
		}
		if i.Phase != assignment.Starting || m.state.Refers(i.ID) {
			m.brokers = append(m.brokers, meta.BrokerInfo{ID: i.NodeID, Rack: i.Rack, Endpoints: i.Endpoints})
			m.reachable[i.ID] = i.NodeID
		}
	}
	// All brokers give the same address for this one. Alone, it tells each client the address that it used.
	if own := m.state.Incarnations[m.Self]; own != nil && len(own.Endpoints) > 0 && len(m.brokers) > 0 {
		self.Endpoints = own.Endpoints
	}
	m.brokers = append(m.brokers, self)
	slices.SortFunc(m.brokers, func(a, b meta.BrokerInfo) int { return cmp.Compare(a.ID, b.ID) })

	// Admin clients need a controller that they can reach, and any broker answers their requests.
	m.controller = m.state.Controller
	if !slices.ContainsFunc(m.brokers, func(b meta.BrokerInfo) bool { return b.ID == m.controller }) {
		m.controller = m.brokers[0].ID
	}
}

func (m *inCluster) applyAfterRest(context.Context) {
	if left := m.rest.Left(); left > 0 {
		m.task.Schedule(left)
		return
	}
	m.applyAssignment()
}

// applyAssignment brings the view and the image up to date with the assignment and the offered logs.
func (m *inCluster) applyAssignment() {
	m.mu.Lock()
	dirty, failed := m.dirty, m.failed
	m.dirty = map[meta.UUID]bool{}
	m.mu.Unlock()

	brokersChanged := false
	next := m.Log.Current()
	if (next != m.state || !maps.Equal(failed, m.unlisted)) && !next.IsDead(m.Self) {
		m.unlisted = failed
		brokersChanged = m.advance(next, dirty)
	}
	if len(dirty) > 0 {
		c := m.o.beginChange()
		m.followPhases(c, dirty)
		c.publish()
	}
	if brokersChanged {
		m.o.Images.Store(m.withBrokers(m.o.Images.Load()))
	}
	visited := len(m.state.Topics)
	for id := range dirty {
		if topic := m.state.Topics[id]; topic != nil {
			visited += len(topic.Partitions)
		}
	}
	m.rest.Begin(visited)
}

// advance moves to a newer state, and adds the topics whose leaders may have changed to dirty.
func (m *inCluster) advance(next *assignment.State, dirty map[meta.UUID]bool) (brokersChanged bool) {
	previous, brokers, controller, reachable := m.state, m.brokers, m.controller, m.reachable
	m.state = next
	m.listBrokers()
	holderCameOrWent := func(p assignment.Partition) bool {
		_, was := reachable[p.Holder]
		_, is := m.reachable[p.Holder]
		return was != is
	}
	for id := range assignment.ChangedTopics(previous, next) {
		dirty[id] = true
	}
	if !maps.Equal(reachable, m.reachable) {
		for id, topic := range next.Topics {
			if slices.ContainsFunc(topic.Partitions, holderCameOrWent) {
				dirty[id] = true
			}
		}
	}
	return controller != m.controller || !reflect.DeepEqual(brokers, m.brokers)
}

// followPhases drops the topics that are no longer Active, adds those that have become so, and places
// the partitions of the others again.
func (m *inCluster) followPhases(c *change, ids map[meta.UUID]bool) {
	var added []*meta.KafkaTopic
	for id := range ids {
		current, active := c.view.TopicByID(id), m.active(id)
		switch {
		case current != nil && active:
			next := *current
			next.Partitions = slices.Clone(next.Partitions)
			c.opening = append(c.opening, openingTopic{next.Name, &next, m.o.logConfigOf(&next)})
			c.view.Put(&next)
		case current != nil:
			c.drop(removedTopic{Topic: current, fate: moveToTrash, resource: m.o.wanted[current.Name]})
		case active:
			resource := m.o.wanted[m.state.Topics[id].Name]
			if resource != nil && resource.Status.TopicID == id {
				added = append(added, resource)
			}
		}
	}
	for _, resource := range added {
		c.set(resource)
	}
}

func (m *inCluster) open(c *change) {
	for _, opening := range c.opening {
		m.place(c, opening)
	}
}

// place serves the partitions of a topic that are offered, stops serving the others, and sets the leaders.
func (m *inCluster) place(c *change, opening openingTopic) {
	t := opening.topic
	listed := listWithoutLeaders(t)
	t.Moving = nil
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, current := range t.Partitions {
		next := m.decide(t, int32(i))
		switch {
		case current != nil && current.Log != next.log:
			c.left = append(c.left, current)
			t.Partitions[i] = nil
			if next.log != nil { // a later change serves it, after the Listener has heard of the removal
				m.dirty[t.ID] = true
				m.task.Trigger()
			}
		case current == nil && next.log != nil:
			next.log.SetConfig(opening.logConfig)
			c.servePartition(t, next.log)
		}
		listed.Partitions[i] = next.leader
		if next.moving {
			t.Moving = append(t.Moving, int32(i))
		}
	}
	t.Demand = t.Demand.Next(listed.Partitions)
	c.listed = append(c.listed, listed)
}

// placement is where a partition is served.
type placement struct {
	leader meta.PartitionInfo
	// log is set if it is served here.
	log *logstore.Partition
	// moving is set if it is about to leave this broker or to be served by it, so requests should wait.
	moving bool
}

// +checklocks:m.mu
func (m *inCluster) decide(t *served.Topic, index int32) placement {
	assigned, ok := m.state.Partition(t.ID, index)
	if !ok {
		return placement{leader: meta.PartitionInfo{Leader: -1, LeaderEpoch: -1}}
	}
	p := placement{leader: meta.PartitionInfo{Leader: -1, LeaderEpoch: assigned.Epoch}}
	node, reachable := m.reachable[assigned.Holder]
	offer, offered := m.offered[partitionKey{t.ID, index}]
	switch {
	case !reachable:
		return p
	case assigned.Holder != m.Self:
		p.moving = assigned.MoveTo == m.Self
	case offered && offer == nil: // it cannot be opened
		return p
	case offered && offer == m.o.Store.Get(t.Name, index) && !m.state.Topics[t.ID].LacksMarkers(index):
		p.log = offer
	default:
		p.moving = assigned.Created
	}
	if assigned.Created || p.log != nil {
		p.leader.Leader = node
	}
	return p
}
