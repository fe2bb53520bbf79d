package admin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/auth/audit"
	"kaas/auth/quota"
	"kaas/broker/errcode"
	"kaas/broker/traffic"
	"kaas/codec"
	"kaas/internal/budget"
	"kaas/internal/clock"
	"kaas/internal/limits"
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
	Resources meta.ResourceStore // kube.DevStore in dev mode
	Images    *meta.Images
	Config    *config.Broker
	Logs      Logs
	Logger    *slog.Logger
	// Authorizer nil allows everything.
	Authorizer auth.Authorizer
	// Quotas nil: clients do not authenticate, so nobody has quotas.
	Quotas *quota.Manager
	// Users are those in force. nil: nobody.
	Users *auth.Directory
	// ResourcesDir is where resources are files, for messages; "": they are none.
	ResourcesDir string
	// Configs, if set, finds those of Resources by name. Otherwise a request lists them.
	Configs meta.ConfigFinder
	// RemoteStore says that Resources is a Kubernetes API server. Calls of it are then bounded by
	// the request's timeout, and an outage is REQUEST_TIMED_OUT, which clients may retry.
	RemoteStore bool
	// Cluster is nil outside cluster mode.
	Cluster *Cluster
	// DropTopic removes a topic from the broker's registry in dev mode, where it
	// is no resource (broker.Broker.DropTopic). nil in the other modes.
	DropTopic func(ctx context.Context, name string) error
	// CheckCreation refuses a new topic whose name has data on disk (broker.Broker.CheckCreation).
	// nil refuses nothing.
	CheckCreation func(name string, automatic bool) error
	// Clients lists this broker's clients (broker.Broker.ClientsPage); nil: not served.
	Clients func(traffic.Query, traffic.Viewer) traffic.Result
	// Namespace is that of a cluster, and empty in the other modes.
	Namespace string
	// Trash is where pruned topics come back from. It may be nil.
	Trash Trash
	// CheckWrite returns why the store would not write a resource, for dry runs. It may be nil.
	CheckWrite func(meta.Object) error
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
	Policies       Policies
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
	devRefusals    obs.Limited
	memoryRefusals obs.Limited
	slowChanges    obs.Limited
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
	return a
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

// failure is one error of the protocol with its message for the user.
type failure struct {
	code    *kerr.Error
	message string
}

func (f *failure) Error() string { return f.code.Message + ": " + f.message }

func fail(code *kerr.Error, format string, arguments ...any) *failure {
	return &failure{code, fmt.Sprintf(format, arguments...)}
}

// asFailure maps an error; nil for nil. What is not in errcode's table is the server's
// fault, and logged: the client sees its text.
func (a *Admin) asFailure(err error) *failure {
	if err == nil {
		return nil
	}
	var known *failure
	if errors.As(err, &known) {
		return known
	}
	if errors.Is(err, meta.ErrDevMode) { // the text that clients get does not say why
		a.devRefusals.Info(a.Logger, "an admin write request was refused because the broker runs with --dev, which stores no resources; topics are auto-created")
	}
	if errors.Is(err, capacity.ErrFull) {
		a.memoryRefusals.Warn(a.Logger, "an admin request was refused", "error", err)
		return &failure{kerr.PolicyViolation, err.Error()}
	}
	var denied *meta.DeniedError
	if errors.As(err, &denied) {
		return &failure{kerr.PolicyViolation, denied.Message}
	}
	if a.retriable(err) {
		return &failure{kerr.RequestTimedOut, err.Error()}
	}
	code := errcode.Admin.Of(err)
	if code == kerr.UnknownServerError {
		a.Logger.Error("an admin request failed with UNKNOWN_SERVER_ERROR", "error", err)
	}
	return &failure{code, err.Error()}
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
