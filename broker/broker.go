package broker

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"kaas/auth"
	"kaas/auth/quota"
	"kaas/auth/sasl"
	"kaas/broker/coordinators"
	"kaas/broker/lag"
	"kaas/broker/meter"
	"kaas/broker/observer"
	"kaas/broker/served"
	"kaas/broker/sharefetch"
	"kaas/cluster/trash"
	"kaas/codec"
	"kaas/internal/budget"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/meta/schemacheck"
)

// Pool runs the handlers of class pool. Submit never blocks; false: the pool and
// its queue are full, and the function is not run.
type Pool interface {
	Submit(func()) bool
	// SubmitWait is Submit that waits for a place, until ctx ends.
	SubmitWait(ctx context.Context, work func()) bool
	// Park runs wait without holding up the others. Only inside a function that
	// Submit runs.
	Park(wait func())
}

// Options are what a Broker is made of. Store, Images, Config and Logger must be
// given.
type Options struct {
	Store  *logstore.Store
	Images *meta.Images
	Config *config.Broker
	Logger *slog.Logger
	// Resources is watched for topics. Without, or with Config.Dev, topics live in
	// this broker's memory only: it is its own TopicCreator, see also DropTopic.
	Resources meta.ResourceStore
	// TopicCreator makes topics for auto-creation and the internal topics. Not used
	// in dev mode.
	TopicCreator meta.TopicCreator
	// SchemaOwner may be nil.
	SchemaOwner SchemaOwner
	// Schemas is nil while the schema registry is off.
	Schemas schemacheck.Validator
	// Cluster is nil outside cluster mode.
	Cluster *Cluster
	// Trash keeps topics whose resources went away without a DeleteTopics request. nil opens the one of Store.
	Trash *trash.Bin
	// VetRemoval refuses to move a topic to the trash for a restore over it. nil refuses nothing.
	VetRemoval func(*meta.KafkaTopic) error
	// MirroredChanged, when given, is called after MirroredLogs has gained or changed an entry. It must not block.
	MirroredChanged func()
	// Authorizer nil allows everything.
	Authorizer auth.Authorizer
	// Sasl authenticates clients of listeners with SASL. Without it such a listener
	// must not be served.
	Sasl *sasl.Mechanisms
	// CertificateUser names the user of a connection to an SSL listener, on its event loop. An
	// error closes the connection. nil: every such connection is ANONYMOUS.
	CertificateUser func(listener string, state *tls.ConnectionState) (user string, err error)
	// Users, when given, may refuse the principal of a connection, also later.
	Users *auth.Directory
	// Quotas nil: nobody is throttled.
	Quotas *quota.Manager
	// Throttled, when given, is told about every throttled reply, on any goroutine.
	Throttled func(kind quota.Kind, throttle time.Duration)
	// Pool nil: every request of class pool is refused as if it were full.
	Pool Pool
	// DataPool runs those with codec.API.DataPlane. nil: Pool does.
	DataPool Pool
	// Metrics nil counts nothing.
	Metrics Metrics
	// Memory has the shares of the memory limit. Without it they are unlimited.
	Memory *budget.Budget
}

// Metrics is told about every request. Its methods are called on event loops and
// must neither block nor allocate.
type Metrics interface {
	// RequestEnded counts a request of the event loop with this index.
	RequestEnded(loop int, api *codec.API, requestBytes int, took time.Duration)
	// RequestRefused: a frame that did not reach a handler.
	RequestRefused(reason string)
}

// Broker is one Kafka broker. Exported fields are set by New and never change.
type Broker struct {
	Store        *logstore.Store
	Images       *meta.Images
	Config       *config.Broker
	Authorizer   auth.Authorizer
	Sasl         *sasl.Mechanisms
	Quotas       *quota.Manager
	Throttled    func(quota.Kind, time.Duration)
	TopicCreator meta.TopicCreator
	Resources    meta.ResourceStore
	Cluster      *Cluster
	Pool         Pool
	DataPool     Pool
	Metrics      Metrics
	Logger       *slog.Logger
	Clock        func() time.Time

	// registry is set once by SetRegistry, before the first connection.
	registry atomic.Pointer[servedAPIs]
	// authenticates holds the names of the listeners with SASL. Immutable.
	authenticates map[string]bool
	// certificateUser is Options.CertificateUser.
	certificateUser func(string, *tls.ConnectionState) (string, error)
	// users is Options.Users.
	users *auth.Directory
	// catalog has the topics and partitions that are served. Only the observer changes it.
	catalog  served.Catalog
	observer *observer.Observer
	dispatch dispatcher
	meters   *meter.Registry

	// firstUse makes topics for clients that name them.
	firstUse autoCreator

	data dataPart
	// coordinators of groups and transactions; set by New.
	coordinators *coordinators.Coordinators
	// shares serves the consumers of share groups; set by New.
	shares      *sharefetch.Server
	schemaOwner SchemaOwner
	schemas     schemacheck.Validator
	// reportingLag makes scrapes take turns, because each copies all committed offsets.
	reportingLag sync.Mutex
	// backlogs asks the leaders of partitions for ConsumerLag; set by New.
	backlogs func([]lag.Position) []lag.Backlog

	memory budget.Budget
}

// New makes a broker that serves nothing yet: Start begins to observe topics.
func New(o Options) (*Broker, error) {
	if o.Store == nil || o.Images == nil || o.Config == nil || o.Logger == nil {
		return nil, errors.New("broker: Store, Images, Config and Logger must be given")
	}
	if o.Memory == nil {
		o.Memory = &budget.Budget{}
	}
	b := &Broker{
		Store: o.Store, Images: o.Images, Config: o.Config, Authorizer: o.Authorizer, Sasl: o.Sasl, Quotas: o.Quotas, Throttled: o.Throttled, TopicCreator: o.TopicCreator,
		Resources: o.Resources, Cluster: o.Cluster, Pool: o.Pool, DataPool: o.DataPool, Metrics: o.Metrics, Logger: o.Logger, Clock: time.Now,
	}
	b.memory = *o.Memory
	b.meters = meter.NewRegistry(o.Config.NodeID, b.memory.Connections)
	b.schemaOwner, b.schemas = o.SchemaOwner, o.Schemas
	b.certificateUser = o.CertificateUser
	b.users = o.Users
	b.authenticates = make(map[string]bool)
	for _, l := range o.Config.Listeners {
		b.authenticates[l.Name] = l.Authenticates()
	}
	if o.Config.Authenticates() && o.Sasl == nil {
		return nil, errors.New("broker: Sasl must be given when a listener authenticates")
	}
	if b.Authorizer == nil {
		b.Authorizer = auth.AllowAll{}
	}
	b.dispatch.answers = b.newAnswerBudget()
	b.firstUse.Config, b.firstUse.Clock, b.firstUse.Logger = b.Config, b.Clock, b.Logger
	if o.Config.Dev {
		b.Resources = nil
	}
	b.catalog.Init(b.Images)
	b.observer = b.newObserver(o)
	if b.Resources == nil {
		b.TopicCreator = b.observer
	}
	if b.TopicCreator == nil {
		return nil, errors.New("broker: TopicCreator must be given with Resources")
	}
	if err := b.data.start(b); err != nil {
		return nil, fmt.Errorf("broker: produce and fetch: %w", err)
	}
	b.startCoordinators()
	b.startShareConsumers()
	return b, nil
}

// Start lists the topics, serves them and goes on observing until Close. It
// returns when the first list is served, or with ctx's error.
func (b *Broker) Start(ctx context.Context) error { return b.observer.Start(ctx) }

// Close stops the observer and the parts. The network is closed before, the
// store after it, by the caller.
func (b *Broker) Close() {
	b.observer.Stop()
	b.coordinators.Close()
	b.data.answerParked()
	b.shares.Stop()
	b.awaitQueues()
	b.data.stop()
}

// APIs are the API keys of this room. The caller joins them with admin's into one
// Registry and hands that to SetRegistry.
func (b *Broker) APIs() []codec.API {
	apis := []codec.API{
		b.saslHandshakeAPI(),
		b.apiVersionsAPI(),
		b.saslAuthenticateAPI(),
	}
	apis = append(apis, b.dataAPIs()...)
	apis = append(apis, b.shareAPIs()...)
	apis = append(apis, b.describers().APIs()...)
	return append(apis, b.coordinators.APIs()...)
}

// allowed asks the authorizer whether the client of r may do operation. A denial is told.
func (b *Broker) allowed(r *codec.Request, operation auth.Operation, resource auth.ResourceType, name string) bool {
	return b.Authorizer.Authorize(r.Session.Principal, r.Session.RemoteHost, operation, resource, name) ||
		auth.Denied(b.Authorizer, r.API.Name, r.Session.Principal, r.Session.RemoteHost, operation, resource, name)
}

// SetRegistry gives the broker the APIs that it dispatches and advertises: all of
// them, those marked unstable only with unstable.api.versions.enable. Once, before
// the network starts.
func (b *Broker) SetRegistry(r *codec.Registry) {
	r = r.Select(b.Config.UnstableAPIVersionsEnable)
	if !b.registry.CompareAndSwap(nil, newServedAPIs(r)) {
		panic("BUG: the registry is set twice")
	}
}
