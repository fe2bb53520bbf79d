package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth"
	"kaas/broker/coordinators"
	"kaas/broker/describe"
	"kaas/broker/lag"
	"kaas/broker/served"
	"kaas/logstore"
	"kaas/meta"
	"kaas/obs"
)

// startCoordinators makes the coordinators. topicEvents tells them what this broker serves.
func (b *Broker) startCoordinators() {
	local := lag.NewReader(b.servedLog, b.Clock, b.Logger).Within(b.memory.Console)
	b.backlogs = local.Backlogs
	var cluster *coordinators.Cluster
	if c := b.Cluster; c != nil {
		cluster = &coordinators.Cluster{Log: c.Log, Self: c.Self, Peers: c.Peers, ConfirmFence: b.Store.ConfirmFence}
		if c.Peers != nil {
			b.backlogs = lag.NewCluster(local, c.Log, c.Self, c.Peers).Backlogs
		}
	}
	b.coordinators = coordinators.New(coordinators.Options{
		Config: b.Config, Authorizer: brokersAuthorizer{b}, Images: b.Images, Topics: servedTopics{b},
		TrashedLog:     b.observer.TrashedLog,
		NextProducerID: b.Store.NextProducerID,
		Submit:         func(f func()) bool { return b.Pool != nil && b.Pool.Submit(f) },
		CreateTopic:    func(name string) { b.createTopics([]string{name}) },
		CreateTopicsAs: b.createTopicsAs,
		Backlogs: func(positions []lag.Position) (backlogs []lag.Backlog) {
			b.Pool.Park(func() { backlogs = b.backlogs(positions) })
			return backlogs
		},
		Endpoint: describe.Endpoint,
		Logger:   b.Logger, Clock: b.Clock,
		Cluster:    cluster,
		Memory:     &b.memory,
		MustVerify: b.Store.MayHaveEvictedProducers,
	})
}

// HoldTransactions pauses the transaction coordinators of the whole cluster for a moment, or until release is called.
func (b *Broker) HoldTransactions(ctx context.Context) (release func()) {
	return b.coordinators.HoldTransactions(ctx)
}

// RegisterMetrics registers the series of the coordinators, topics, consumer lag and errors.
func (b *Broker) RegisterMetrics(r *obs.Registry) {
	b.coordinators.Metrics(r)
	r.Collect(b.observer.Collect)
	r.Collect((&trafficTotals{broker: b}).collect)
	r.Collect(b.meters.Collect)
	r.Collect(b.collectLag)
	r.Collect(b.collectErrors)
	r.Collect(b.collectInvalidRecords)
	r.Collect(b.shares.Collect)
}

// describers are the handlers that answer from the image alone.
func (b *Broker) describers() *describe.Handlers {
	return describe.New(describe.Options{
		Config: b.Config, Authorizer: brokersAuthorizer{b}, Images: b.Images,
		Partitions:       func() int { return b.catalog.View().PartitionCount() },
		Submit:           b.submit,
		OffLoopWhenLarge: b.offLoopWhenLarge,
		CreateTopics:     b.createTopics,
		TopicNamed:       b.catalog.NoteTopicDemand,
	})
}

// createTopics runs on the worker pool, without holding it up.
func (b *Broker) createTopics(names []string) {
	b.Pool.Park(func() { b.firstUse.Create(b.TopicCreator, names) })
}

// brokersAuthorizer asks the broker's authorizer, which tests change.
type brokersAuthorizer struct{ broker *Broker }

func (a brokersAuthorizer) Authorize(principal, host string, operation auth.Operation, resource auth.ResourceType, name string) bool {
	return a.broker.Authorizer.Authorize(principal, host, operation, resource, name)
}

// Denied implements auth.Authorizer.
func (a brokersAuthorizer) Denied(d auth.Denial) {
	a.broker.Authorizer.Denied(d)
}

// AuthorizeByResourceType implements auth.Authorizer.
func (a brokersAuthorizer) AuthorizeByResourceType(principal, host string, operation auth.Operation, resource auth.ResourceType) bool {
	return a.broker.Authorizer.AuthorizeByResourceType(principal, host, operation, resource)
}

// servedTopics shows the coordinators the view, and the topics that only other brokers serve.
type servedTopics struct{ broker *Broker }

func (s servedTopics) Topic(name string) coordinators.Topic {
	image := s.broker.Images.Load()
	if t := s.broker.catalog.Topic(name); t != nil {
		return localTopic{t}
	}
	return newRemoteTopic(image, image.Topic(name))
}

func (s servedTopics) TopicByID(id meta.UUID) coordinators.Topic {
	image := s.broker.Images.Load()
	if t := s.broker.catalog.TopicByID(id); t != nil {
		return localTopic{t}
	}
	return newRemoteTopic(image, image.TopicByID(id))
}

// remoteTopic is a topic of the image that the view does not have.
type remoteTopic struct {
	image *meta.Image
	topic *meta.Topic
}

func newRemoteTopic(image *meta.Image, topic *meta.Topic) coordinators.Topic {
	if topic == nil || image.LeadsAll() { // a topic that this broker leads and does not serve was deleted
		return nil
	}
	return remoteTopic{image, topic}
}

func (t remoteTopic) Name() string    { return t.topic.Name }
func (t remoteTopic) ID() meta.UUID   { return t.topic.ID }
func (t remoteTopic) Partitions() int { return len(t.topic.Partitions) }

func (t remoteTopic) Log(partition int32) (*logstore.Partition, *kerr.Error) {
	return nil, served.LeadershipIn(t.image, t.topic, nil, partition).Err()
}

// localTopic is a topic of the view as a coordinators.Topic.
type localTopic struct{ *served.Topic }

func (t localTopic) Name() string    { return t.Topic.Name }
func (t localTopic) ID() meta.UUID   { return t.Topic.ID }
func (t localTopic) Partitions() int { return len(t.Topic.Partitions) }
