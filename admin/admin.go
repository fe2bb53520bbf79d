package admin

import (
	"context"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/admin/change"
	"kaas/admin/policy"
	"kaas/auth"
	"kaas/auth/audit"
	"kaas/auth/quota"
	"kaas/broker/traffic"
	"kaas/codec"
	"kaas/internal/budget"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/kube/rules"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/capacity"
	"kaas/meta/config"
	"kaas/mirror/report"
	"kaas/obs"
)

// Logs is what admin needs of the log store (*logstore.Store).
type Logs interface {
	Get(topic string, partition int32) *logstore.Partition
	All() []*logstore.Partition
	Dirs() []string
	Usage(dir string) (totalBytes, usableBytes int64, err error)
	MoveTo(topic string, partition int32, dir string) error
}

// Options wires the room.
type Options struct {
	Backend change.Backend
	Images  *meta.Images
	Config  *config.Broker
	Logs    Logs
	Logger  *slog.Logger
	// Authorizer nil allows everything.
	Authorizer auth.Authorizer
	// Quotas nil: clients do not authenticate, so nobody has quotas.
	Quotas *quota.Manager
	// Users are those in force. nil: nobody.
	Users *auth.Directory
	// Cluster is nil outside cluster mode.
	Cluster *Cluster
	// CheckCreation refuses a new topic whose name has data on disk (broker.Broker.CheckCreation).
	// nil refuses nothing.
	CheckCreation func(name string, automatic bool) error
	// Clients lists this broker's clients (broker.Broker.ClientsPage); nil: not served.
	Clients func(traffic.Query, traffic.Viewer) traffic.Result
	// Audit gets the changes of extension.WriteResources. It may be nil.
	Audit *audit.Log
	// MirrorReport is what the broker key mirror.status shows; nil: not served.
	MirrorReport func() *report.Report
	// MirrorFresh is called for a request that also names report.FreshKey. It may be nil.
	MirrorFresh func()
	// MirrorPath is what the topic key mirror.path shows; nil: not served.
	MirrorPath func(topic string) report.Path
	// MirrorTopicID returns the id of a topic that a principal creates, or zero for a new one. It may be nil.
	MirrorTopicID func(principal, topic string) meta.UUID
	// LogLevel is what BROKER_LOGGER shows and changes; nil: not served.
	LogLevel *slog.LevelVar
	// BrokerSecurity nil refuses changes of the TLS and SASL keys.
	BrokerSecurity BrokerSecurity
	Policies       policy.Set
	Clock          func() time.Time // nil: time.Now
	// Memory has the shares of the memory limit. Without it they are unlimited.
	Memory *budget.Budget
	// Capacity refuses the resources for which there is no memory. nil refuses none.
	Capacity *capacity.Ledger
}

// Admin holds the handlers.
type Admin struct {
	Options
	pool           *Pool
	writer         *change.Writer
	devRefusals    obs.Limited
	memoryRefusals obs.Limited
}

// New makes the handlers and their pool.
func New(o Options) *Admin {
	if o.Memory == nil {
		o.Memory = &budget.Budget{}
	}
	a := &Admin{Options: o}
	if a.Authorizer == nil {
		a.Authorizer = auth.AllowAll{}
	}
	if a.Users == nil {
		a.Users = auth.EmptyDirectory()
	}
	if a.CheckCreation == nil {
		a.CheckCreation = func(string, bool) error { return nil }
	}
	if a.Clock == nil {
		a.Clock = time.Now
	}
	a.pool = NewPool(int(o.Config.AdminWorkers), int(o.Config.AdminQueueSize), o.Logger)
	a.writer = &change.Writer{
		Backend: a.Backend, Config: a.Config, Images: a.Images, Users: a.Users, Quotas: a.Quotas,
		Capacity: a.Capacity, Policies: a.Policies, Pool: a.pool, Logger: a.Logger, CheckCreation: a.CheckCreation,
		Placement: func() change.Placement { return a.placement() },
	}
	return a
}

// TopicCreator makes topics for the broker's own needs.
func (a *Admin) TopicCreator() meta.TopicCreator { return a.writer }

// CheckCreationPolicy asks create.topic.policy about a topic that this client brings back from the trash.
func (a *Admin) CheckCreationPolicy(client *codec.Session, topic meta.KafkaTopic, partitions int32) error {
	denial, _ := a.Policies.Ask(a.pool.ctx, policy.Question{
		Change:    rules.Change{After: &topic},
		Accepted:  rules.Accepted{Partitions: partitions, Config: rules.ValuesOf(&topic)},
		Principal: client.Principal, Host: client.RemoteHost, Replicas: a.Config.DefaultReplicationFactor,
	})
	if denial != "" {
		return &failure{kerr.PolicyViolation, denial}
	}
	return nil
}

// Pool is where requests of class pool run, those of other rooms too.
func (a *Admin) Pool() *Pool { return a.pool }

// Close ends the pool.
func (a *Admin) Close(ctx context.Context) error { return a.pool.Close(ctx) }

// APIs lists what this room serves.
func (a *Admin) APIs() []codec.API {
	return []codec.API{
		a.createTopicsAPI(), a.deleteTopicsAPI(), a.deleteRecordsAPI(), a.describeACLsAPI(), a.createACLsAPI(), a.deleteACLsAPI(), a.describeConfigsAPI(),
		a.alterConfigsAPI(), a.alterReplicaLogDirsAPI(), a.describeLogDirsAPI(), a.createPartitionsAPI(), a.electLeadersAPI(),
		a.incrementalAlterConfigsAPI(), a.listConfigResourcesAPI(), a.alterPartitionReassignmentsAPI(), a.listPartitionReassignmentsAPI(),
		a.describeClientQuotasAPI(), a.alterClientQuotasAPI(), a.describeUserScramCredentialsAPI(), a.alterUserScramCredentialsAPI(),
		a.describeQuorumAPI(),
	}
}

// allowed asks the authorizer for the request's principal. A denial is told.
func (a *Admin) allowed(r *codec.Request, op auth.Operation, resource auth.ResourceType, name string) bool {
	return a.visible(r, op, resource, name) || auth.Denied(a.Authorizer, r.API.Name, r.Session.Principal, r.Session.RemoteHost, op, resource, name)
}

// visible is allowed for what the request does not depend on: a denial is not told.
func (a *Admin) visible(r *codec.Request, op auth.Operation, resource auth.ResourceType, name string) bool {
	return a.Authorizer.Authorize(r.Session.Principal, r.Session.RemoteHost, op, resource, name)
}

func (a *Admin) allowedCluster(r *codec.Request, op auth.Operation) bool {
	return a.allowed(r, op, auth.ResourceCluster, auth.ClusterName)
}

// refusing returns an API's Refuse. fill puts the error code into the response, for all that the
// request names.
func refusing[Q kmsg.Request, P kmsg.Response](
	fill func(request Q, response P, errorCode int16, throttleMs int32),
) func(*codec.Request, int16, int32) {
	return codec.DecodedRefusal(func(r *codec.Request, request Q, errorCode int16, throttleMs int32) {
		response := request.ResponseKind().(P)
		fill(request, response, errorCode, throttleMs)
		r.Respond(response)
	})
}

// deadline bounds a wait by the request's timeout, by limits.AdminMaxWaitMs and
// by the life of the pool.
func (a *Admin) deadline(r *codec.Request, timeoutMs int32) (context.Context, context.CancelFunc) {
	wait := clock.FromMillis(min(max(timeoutMs, 0), limits.AdminMaxWaitMs))
	return context.WithDeadline(a.pool.ctx, r.ReceivedAt.Add(wait))
}

// await parks until the image fulfils the condition; false when the time is over
// first.
func (a *Admin) await(ctx context.Context, condition func(*meta.Image) bool) bool {
	if condition(a.Images.Load()) {
		return true
	}
	var err error
	a.pool.Park(func() { err = a.Images.Await(ctx, condition) })
	return err == nil
}
