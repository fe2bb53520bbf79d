package broker

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"sync"

	"kaas/broker/coordinators"
	"kaas/internal/base/pace"
	"kaas/internal/cluster/assignment"
	"kaas/internal/service/lag"
	"kaas/internal/service/listwatch"
	"kaas/logstore"
	"kaas/meta"
)

// In cluster mode the observer opens no log. internal/cluster/member does, and offers it with Serve. A topic is
// in view and image while it has a resource and is Active. One of its partitions is served while this broker
// is the Holder and the log is offered.

// inCluster is the mode of a broker in a cluster. cached_resources.go and trash_cluster.go have the rest of it.
type inCluster struct {
	*Cluster
	o          *observer
	cache      cachedResources
	vetRemoval func(*meta.KafkaTopic) error

	task    *listwatch.Task
	watcher sync.WaitGroup
	stopped chan struct{}

	// state, brokers and controller are what view and image reflect. Owner: the observer's goroutine.
	state      *assignment.State
	brokers    []meta.BrokerInfo
	controller int32
	// reachable maps the incarnations that are in brokers to their node ids.
	reachable map[assignment.IncarnationID]int32
	// unlisted is the value of failed that brokers reflects.
	unlisted map[assignment.IncarnationID]bool
	rest     pace.Rest

	mu sync.Mutex
	// offered has the logs that may be served. A nil log is one that cannot be opened.
	// +checklocks:mu
	offered map[partitionKey]*logstore.Partition
	// dirty are the topics whose offers have changed since the last applyAssignment.
	// +checklocks:mu
	dirty map[meta.UUID]bool
	// failed is the last result of failedBrokers. Clients that were sent to these would wait for
	// their own timeouts, long after the failover.
	// +checklocks:mu
	failed map[assignment.IncarnationID]bool
}

type partitionKey struct {
	topic meta.UUID
	index int32
}

// Serve offers an open log of which this broker is the Holder. A nil log says that the partition
// cannot be opened. Serve does not block, and may be called before Start.
func (b *Broker) Serve(topic meta.UUID, index int32, log *logstore.Partition) {
	c := b.inCluster()
	c.mu.Lock()
	c.offered[partitionKey{topic, index}], c.dirty[topic] = log, true
	c.mu.Unlock()
	c.task.Trigger()
}

// Withdraw takes back the offer of Serve. The partition may be served until Settle returns.
func (b *Broker) Withdraw(topic meta.UUID, index int32) {
	c := b.inCluster()
	c.mu.Lock()
	delete(c.offered, partitionKey{topic, index})
	c.dirty[topic] = true
	c.mu.Unlock()
	c.task.Trigger()
}

// Settle returns when view and image reflect all earlier calls of Serve and Withdraw and the
// current assignment, and the hooks have run.
func (b *Broker) Settle(ctx context.Context) error {
	done := make(chan struct{})
	err := b.observer.loop.Submit(ctx, func(ctx context.Context) {
		defer close(done)
		b.inCluster().applyAssignment(ctx)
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

// inCluster is for the methods that only cluster mode may call.
func (b *Broker) inCluster() *inCluster { return b.observer.mode.(*inCluster) }

func newInCluster(o *observer, options Options) *inCluster {
	c := &inCluster{
		Cluster: options.Cluster, o: o, cache: asCache(options.Resources), vetRemoval: options.VetRemoval, stopped: make(chan struct{}),
		offered: map[partitionKey]*logstore.Partition{}, dirty: map[meta.UUID]bool{},
	}
	c.task = o.loop.NewTask(c.applyAfterRest)
	return c
}

func (c *inCluster) coordinatorsCluster() *coordinators.Cluster {
	return &coordinators.Cluster{Log: c.Log, Self: c.Self, Peers: c.Peers, ConfirmFence: c.o.broker.Store.ConfirmFence}
}

func (c *inCluster) backlogs(local *lag.Reader) func([]lag.Position) []lag.Backlog {
	if c.Peers == nil {
		return local.Backlogs
	}
	return lag.NewCluster(local, c.Log, c.Self, c.Peers).Backlogs
}

func (c *inCluster) withBrokers(image *meta.Image) *meta.Image {
	return image.WithBrokers(c.brokers, c.controller)
}

// admit leaves a topic that is not Active to applyAssignment.
func (c *inCluster) admit(_ string, id meta.UUID, _ bool) bool { return c.active(id) }

// start has the observer follow the assignment.
func (c *inCluster) start(alone *meta.Image) *meta.Image {
	c.state = c.Log.Current()
	c.listBrokers(alone.Brokers[0])
	version := c.state.Version
	c.watcher.Go(func() { c.watch(version) })
	image := c.withBrokers(alone)
	image.Clustered = true
	return image
}

// watch wakes the observer for each state after a version, and when a broker fails or recovers.
func (c *inCluster) watch(version int64) {
	for {
		var liveness <-chan struct{}
		if c.Liveness != nil {
			liveness = c.Liveness.Changed()
		}
		state := c.Log.Current()
		if c.setFailed(c.failedBrokers(state)) || state.Version != version {
			version = state.Version
			c.task.Trigger()
		}
		select {
		case <-c.Log.Changed(version):
		case <-liveness:
		case <-c.stopped:
			return
		}
	}
}

func (c *inCluster) setFailed(failed map[assignment.IncarnationID]bool) (changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	changed = !maps.Equal(failed, c.failed)
	c.failed = failed
	return changed
}

func (c *inCluster) stop() {
	select {
	case <-c.stopped:
	default:
		close(c.stopped)
	}
	c.watcher.Wait()
}

// listBrokers derives the brokers and the controller that clients are told. An incarnation has
// endpoints once its listeners are open. configured is this broker as its configuration has it.
func (c *inCluster) listBrokers(configured meta.BrokerInfo) {
	c.brokers, c.reachable = nil, map[assignment.IncarnationID]int32{}
	for _, i := range c.state.Live() {
		switch {
		case i.ID == c.Self:
		case i.NodeID == configured.ID, len(i.Endpoints) == 0, c.unlisted[i.ID]:
		case i.Phase != assignment.Starting || c.state.Refers(i.ID):
			c.brokers = append(c.brokers, meta.BrokerInfo{ID: i.NodeID, Rack: i.Rack, Endpoints: i.Endpoints})
			c.reachable[i.ID] = i.NodeID
		}
	}
	// All brokers give the same address for this one. Alone, it tells each client the address that it used.
	if self := c.state.Incarnations[c.Self]; self != nil && len(self.Endpoints) > 0 && len(c.brokers) > 0 {
		configured.Endpoints = self.Endpoints
	}
	c.brokers, c.reachable[c.Self] = append(c.brokers, configured), configured.ID
	slices.SortFunc(c.brokers, func(a, b meta.BrokerInfo) int { return int(a.ID) - int(b.ID) })

	// Admin clients need a controller that they can reach, and any broker answers their requests.
	c.controller = c.state.Controller
	if !slices.ContainsFunc(c.brokers, func(b meta.BrokerInfo) bool { return b.ID == c.controller }) {
		c.controller = c.brokers[0].ID
	}
}

func (c *inCluster) applyAfterRest(ctx context.Context) {
	if left := c.rest.Left(); left > 0 {
		c.task.Schedule(left)
		return
	}
	c.applyAssignment(ctx)
}

// applyAssignment brings view and image up to date with the assignment and the offered logs.
func (c *inCluster) applyAssignment(context.Context) {
	c.mu.Lock()
	dirty, failed := c.dirty, c.failed
	c.dirty = map[meta.UUID]bool{}
	c.mu.Unlock()

	brokersChanged := false
	next := c.Log.Current()
	if (next != c.state || !maps.Equal(failed, c.unlisted)) && !next.IsDead(c.Self) {
		c.unlisted = failed
		brokersChanged = c.advance(next, dirty)
	}
	if len(dirty) > 0 {
		change := c.o.begin()
		change.followPhases(c, dirty)
		change.publish()
	}
	if brokersChanged {
		c.o.broker.Images.Store(c.withBrokers(c.o.broker.Images.Load()))
	}
	visited := len(c.state.Topics)
	for id := range dirty {
		if topic := c.state.Topics[id]; topic != nil {
			visited += len(topic.Partitions)
		}
	}
	c.rest.Begin(visited)
}

func (c *inCluster) active(id meta.UUID) bool {
	topic := c.state.Topics[id]
	return topic != nil && topic.Phase == assignment.Active
}

// followPhases drops the topics that are no longer Active, adds those that have become so, and places
// the partitions of the others again.
func (c *change) followPhases(cluster *inCluster, ids map[meta.UUID]bool) {
	var added []*meta.KafkaTopic
	for id := range ids {
		served, active := c.byID.Get(id), cluster.active(id)
		switch {
		case served != nil && active:
			next := *served
			next.partitions = slices.Clone(next.partitions)
			c.opening = append(c.opening, openingTopic{next.name, &next, next.logConfig()})
			c.put(&next)
		case served != nil:
			c.drop(removedTopic{topicState: served, fate: moveToTrash, resource: c.o.wanted[served.name]})
		case active:
			if topic := c.o.wanted[cluster.state.Topics[id].Name]; topic != nil && topic.Status.TopicID == id {
				added = append(added, topic)
			}
		}
	}
	for _, topic := range added {
		c.set(topic)
	}
}

// advance moves to a newer state, and adds the topics whose leaders may have changed to dirty.
func (c *inCluster) advance(next *assignment.State, dirty map[meta.UUID]bool) (brokersChanged bool) {
	previous, brokers, controller, reachable := c.state, c.brokers, c.controller, c.reachable
	c.state = next
	c.listBrokers(c.o.emptyImage().Brokers[0])
	holderCameOrWent := func(p assignment.Partition) bool {
		_, was := reachable[p.Holder]
		_, is := c.reachable[p.Holder]
		return was != is
	}
	sameBrokers := maps.Equal(reachable, c.reachable)
	for id, topic := range next.Topics {
		if topic != previous.Topics[id] || !sameBrokers && slices.ContainsFunc(topic.Partitions, holderCameOrWent) {
			dirty[id] = true
		}
	}
	for id := range previous.Topics {
		if next.Topics[id] == nil {
			dirty[id] = true
		}
	}
	return controller != c.controller || !reflect.DeepEqual(brokers, c.brokers)
}

func (c *inCluster) open(change *change) {
	for _, o := range change.opening {
		change.place(c, o)
	}
}

// place serves the partitions of a topic that are offered, stops serving the others, and sets the leaders.
func (c *change) place(cluster *inCluster, o openingTopic) {
	t := o.topic
	listed := &meta.Topic{Name: t.name, ID: t.id, Config: t.overrides, Internal: t.internal, Partitions: make([]meta.PartitionInfo, len(t.partitions))}
	t.moving = nil
	cluster.mu.Lock()
	defer cluster.mu.Unlock()
	for i, served := range t.partitions {
		index := int32(i)
		offer, offered := cluster.offered[partitionKey{t.id, index}]
		leader, log, moving := cluster.decide(t, index, offer, offered && offer == nil)
		switch {
		case served != nil && served.log != log:
			c.left, t.partitions[i] = append(c.left, served), nil
			if log != nil { // the hooks must hear of the old log's removal first
				cluster.dirty[t.id] = true
				cluster.task.Trigger()
			}
		case served == nil && log != nil:
			log.SetConfig(o.logConfig)
			state := c.o.attach(log)
			state.config.Store(&t.config)
			state.removed.Store(false)
			t.partitions[i] = state
		}
		if listed.Partitions[i] = leader; moving {
			t.moving = append(t.moving, index)
		}
	}
	t.demand = t.demand.following(listed.Partitions)
	c.image = append(c.image, listed)
}

// decide returns a partition's leader, its log if it is served here, and whether it is about to leave
// or to be served, so that requests should wait.
func (c *inCluster) decide(t *topicState, index int32, offer *logstore.Partition, failed bool) (leader meta.PartitionInfo, log *logstore.Partition, moving bool) {
	p, ok := c.state.Partition(t.id, index)
	if !ok {
		return meta.PartitionInfo{Leader: -1, LeaderEpoch: -1}, nil, false
	}
	leader = meta.PartitionInfo{Leader: -1, LeaderEpoch: p.Epoch}
	node, reachable := c.reachable[p.Holder]
	switch {
	case !reachable:
		return leader, nil, false
	case p.Holder != c.Self:
		moving = p.MoveTo == c.Self
	case failed:
		return leader, nil, false
	case offer != nil && offer == c.o.broker.Store.Get(t.name, index) && !c.state.Topics[t.id].LacksMarkers(index):
		log = offer
	default:
		moving = p.Created
	}
	if p.Created || log != nil {
		leader.Leader = node
	}
	return leader, log, moving
}
