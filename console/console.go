// Package console serves the web console.
//
// Pages are rendered on the server (view.go), and work without their scripts. The broker
// that serves a page asks all brokers for their parts (answer.go). While somebody looks, it also samples
// their counters and keeps a short history (history.go). Otherwise the package runs no goroutine.
package console

import (
	"bytes"
	"context"
	"embed"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/auth/quota"
	"kaas/broker/lag"
	"kaas/broker/traffic"
	"kaas/cluster/assignment"
	"kaas/cluster/trash"
	"kaas/codec"
	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/internal/limits"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/mirror/report"
	"kaas/netio/peer"
	"kaas/obs"
	"kaas/registry"
	"kaas/registry/serde"
)

const (
	// consoleAnswers is the number of answers that a broker works on at once, including those that hang on a disk.
	consoleAnswers = 32
	// consoleRequests is the number of pages that are built at once. Others wait.
	consoleRequests = 4
	// consoleRequestTimeout bounds the reading of a form, and the sending of a page.
	consoleRequestTimeout = 10 * time.Second
	// consoleReads is the number of pages of messages that a broker reads at once.
	consoleReads = 2
	// consoleSearches is the number of searches that a broker works on at once. Others take turns with it.
	consoleSearches = 1
)

//go:embed assets
var files embed.FS

// Broker is what the console needs of this broker.
type Broker interface {
	// Partitions are those that are served here, sorted by topic and id.
	Partitions() []Partition
	// ConsumerLag has the groups that are coordinated here, sorted by id.
	ConsumerLag() []lag.Group
	Members(ctx context.Context, group string) ([]Member, error)
	// Transactions are at most limit of those that are coordinated here.
	Transactions(ctx context.Context, limit int) ([]kmsg.DescribeTransactionsResponseTransactionState, error)
	// RequestAs runs a request with the ACLs and quotas of a client.
	RequestAs(ctx context.Context, client codec.Session, clientID string, request kmsg.Request) (kmsg.Response, error)
}

// Admin is what the console needs of the admin handlers.
type Admin interface {
	QuotasInForce() map[quota.Entity]map[string]float64
	CheckCreationPolicy(client *codec.Session, topic meta.KafkaTopic, partitions int32) error
}

// Partition is a partition as its leader sees it. End is the high watermark.
type Partition struct {
	Topic      string
	ID         int32
	Start, End int64
	Totals
}

// Totals are a size and counters that only grow while a partition stays on its broker.
type Totals struct{ SizeBytes, BytesIn, BytesOut, RecordsIn int64 }

// Member is a member of a group. Assigned has its partitions by topic.
type Member struct {
	ID, ClientID, Host string
	InstanceID         *string
	Assigned           map[string][]int32
}

// Options configure a Console. Peers and Assignment are nil outside cluster mode.
type Options struct {
	Config         *config.Broker
	Version        string
	Logger         *slog.Logger
	Health         *obs.Health
	Images         *meta.Images
	Store          *logstore.Store
	Broker         Broker
	Clients        traffic.Source
	Resources      meta.ResourceStore
	Authorizer     auth.Authorizer
	Denials        *Denials
	ProduceLatency *Latency
	Peers          *peer.Node
	Assignment     assignment.Log
	Admin          Admin
	// Audit writes a line of the audit log.
	Audit func(principal, host, listener, request string, change map[string]any, result string)
	// Users, Trash and Registry may be nil.
	Users    *auth.Directory
	Trash    *trash.Client
	Registry *serde.Registry
	// Schemas is the built-in registry, or nil. It decodes records unless there is a Registry.
	Schemas *registry.Service
	// Backup may be nil, and returns nil without a bucket.
	Backup func() *Backup
	// Mirror may be nil, and may return nil.
	Mirror func() *report.Report
	// Volumes may be nil. It must not wait for a disk.
	Volumes func() []logstore.VolumeLoad
	// Shares returns the use of the memory budget. It may be nil.
	Shares func() []budget.Usage
	// Memory is unlimited if it is zero.
	Memory budget.Budget
	// ScanTime is how long a page of messages may read. Zero means consoleScanTime.
	// Tests set a longer one, which also extends the timeouts of an answer.
	ScanTime time.Duration
}

// LoginPath leads to the first page. The server demands a password for it, because a browser asks
// its user for one only then.
const LoginPath = "/login"

// Console serves the paths below /console, without that prefix.
type Console struct {
	Options
	memory  memory
	started time.Time
	ctx     context.Context
	cancel  context.CancelFunc
	// requests, answers, reads and searches are semaphores.
	requests, answers, reads, searches chan struct{}

	// builtIn caches the compiled schemas of Schemas.
	builtIn func() (*serde.Registry, error)

	sampler      sampler
	changes      recentChanges
	lags         cached[[]lag.Group]
	problems     cached[resourceProblems]
	latencyTimer *time.Timer
	failures     obs.Limited
}

// New returns a console, which answers other brokers from then on.
func New(o Options) *Console {
	c := &Console{
		Options: o, started: time.Now(), requests: make(chan struct{}, consoleRequests),
		answers: make(chan struct{}, consoleAnswers), reads: make(chan struct{}, consoleReads), searches: make(chan struct{}, consoleSearches),
	}
	c.memory = newMemory(&o.Memory)
	c.builtIn = sync.OnceValues(c.openBuiltIn)
	c.lags.logger, c.problems.logger = o.Logger, o.Logger
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.latencyTimer = time.AfterFunc(limits.ConsoleHistory, func() { o.ProduceLatency.wanted.Store(false) })
	c.latencyTimer.Stop()
	if o.Peers != nil {
		o.Peers.HandleBlocking(peer.Console, c.servePeer)
	}
	return c
}

// Close ends the sampling and fails the requests in flight.
func (c *Console) Close() {
	c.cancel()
	c.latencyTimer.Stop()
}

// Serve answers a request of a caller that the server has identified. The server has also refused
// requests from the pages of other sites.
func (c *Console) Serve(w http.ResponseWriter, r *http.Request, caller Caller) {
	err := contain.Console.Run(c.Logger, func() error { return c.serve(w, r, caller) }, "path", r.URL.Path)
	switch {
	case err == nil:
	case errors.Is(err, contain.ErrPanic):
		http.Error(w, "internal error; report this bug with the broker's log", http.StatusInternalServerError)
	case errors.Is(err, errBusy):
		w.Header().Set("Retry-After", "1")
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		c.failures.Warn(c.Logger, "cannot build a page of the console", "path", r.URL.Path, "error", err)
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

// serve has written no response if it returns an error.
func (c *Console) serve(w http.ResponseWriter, r *http.Request, caller Caller) error {
	setSecurityHeaders(w)
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		form, err := c.receiveForm(w, r)
		defer form.Release()
		if err != nil || !admitChange(w, r) {
			return err
		}
	}
	switch path := r.URL.Path; path {
	case "/assets/console.css", "/assets/console.js", "/assets/messages.js", "/assets/icon.svg":
		http.ServeFileFS(w, r, files, path)
		return nil
	case LoginPath:
		w.Header().Set("Location", "./")
		w.WriteHeader(http.StatusFound)
		return nil
	}
	build := c.route(r.URL.Path)
	if build == nil {
		http.NotFound(w, r)
		return nil
	}
	return c.servePage(w, r, caller, c.changes.once(build))
}

func (c *Console) render(ctx context.Context, p *page, build func(*page) error) (body []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, consoleTurnWait)
	defer cancel()
	select {
	case c.requests <- struct{}{}:
		defer func() { <-c.requests }()
	case <-ctx.Done():
		return nil, errBusy
	}
	held := c.memory.pages.Hold()
	defer held.Release()
	if err := c.memory.await(ctx, &held, c.pageBytes()); err != nil {
		return nil, err
	}
	p.held = &held
	contain.Point("console.page", p.Query.Get("name"))
	if err := build(p); err != nil {
		return nil, err
	}
	var html bytes.Buffer
	err = p.view().Render(&html)
	return html.Bytes(), err
}

// cached shares one slow computation between its callers.
type cached[T any] struct {
	logger *slog.Logger

	mu sync.Mutex
	// +checklocks:mu
	latest *computation[T]
}

type computation[T any] struct {
	began time.Time
	done  chan struct{}
	value T
	err   error // of a panic
}

// get starts compute if the last result is older than maxAge. One that hangs is never started twice.
func (c *cached[T]) get(ctx context.Context, maxAge time.Duration, compute func() T) (value T, err error) {
	c.mu.Lock()
	run := c.latest
	if run == nil || isClosed(run.done) && time.Since(run.began) > maxAge {
		run = &computation[T]{began: time.Now(), done: make(chan struct{})}
		c.latest = run
		go func() {
			defer close(run.done)
			run.err = contain.Console.Run(c.logger, func() error {
				run.value = compute()
				return nil
			})
		}()
	}
	c.mu.Unlock()
	select {
	case <-run.done:
		return run.value, run.err
	case <-ctx.Done():
		return value, errTimeout
	}
}

// forget makes the next get compute again.
func (c *cached[T]) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.latest != nil && isClosed(c.latest.done) {
		c.latest = nil
	}
}

func isClosed(done chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}
