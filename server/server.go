package server

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"kaas/admin"
	"kaas/admin/policy"
	"kaas/archive/backup"
	"kaas/auth"
	"kaas/auth/expiry"
	"kaas/auth/quota"
	"kaas/broker"
	"kaas/cluster/controller"
	"kaas/cluster/member"
	"kaas/cluster/sharedvolume"
	"kaas/codec"
	"kaas/internal/budget"
	"kaas/internal/objstore"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/mirror"
	"kaas/netio"
	"kaas/obs"
	"kaas/registry"
	"kaas/registry/manifests"
	"kaas/registry/schemalog"
)

// Options configure a Server. The first four fields are required.
type Options struct {
	Config   *config.Broker
	Logger   *slog.Logger
	LogLevel *slog.LevelVar // the level of Logger, which admin requests can change
	Version  string         // shown in the "ready" line, kaas_build_info and profile labels

	// Kubernetes selects cluster mode.
	Kubernetes Kubernetes
	// OpenBucket is required if Config has object.storage.url.
	OpenBucket BucketOpener
	// Profiler is required if Config turns profiling on.
	Profiler Profiler
	// ForceStandalone lets standalone mode use a directory that cluster mode has used.
	ForceStandalone bool
	// Restarted says that the process has replaced itself after Ended. An empty log directory is then a
	// lost mount, and not the first start of a cluster.
	Restarted bool

	// embedded is set by StartEmbedded.
	embedded bool
}

// Server is one broker. Its methods must not be called concurrently.
type Server struct {
	config   *config.Broker
	logger   *slog.Logger
	level    *slog.LevelVar
	version  string
	mode     mode
	health   *obs.Health
	registry *obs.Registry
	images   *meta.Images
	quotas   *quota.Manager
	memory   budget.Budget
	console  consoleFeeds
	profiler Profiler
	embedded bool // the process belongs to a test, and is left as it is
	// certificates watches those of all components. kubernetes is nil outside cluster mode.
	certificates *expiry.Monitor
	kubernetes   Kubernetes
	// wrapResources lets a test intercept calls to a standalone broker's resource store.
	wrapResources func(meta.ResourceStore) meta.ResourceStore

	// mountOf is systemMount, except in tests.
	mountOf func(dir string) (m vfs.Mount, network string)

	// testLeases takes the place of the Leases that the controller sees.
	testLeases controller.Leases
	// testScanTime is the console's Options.ScanTime.
	testScanTime time.Duration
	// ended is written at most once, see Ended.
	ended chan error

	bucketOpener BucketOpener
	// bucket is nil without object.storage.url.
	bucket objstore.Store
	// archiver is set while this broker runs it, which it has done since archivingSince.
	archiver       atomic.Pointer[backup.Archiver]
	archivingSince atomic.Pointer[time.Time]
	startArchiver  func() // nil without a bucket

	// mirror exists from the first steps of Start on, and runs from the last.
	mirror        *mirror.Copier
	mirrorCluster *mirror.Cluster

	// Start sets these, in this order.
	policies    policy.Set
	http        *httpServer  // nil without http.address
	incarnation *incarnation // nil outside cluster mode, as are member and controller
	listener    *storeListener
	store       *logstore.Store
	resourceSetup
	reconcilers *Reconcilers // nil if the mode runs none
	security    *dynamicSecurity
	users       *auth.Directory
	logins      atomic.Pointer[logins]
	admin       *admin.Admin
	broker      *broker.Broker
	schemaLog   *schemalog.Log // nil while the schema registry is off
	apis        *codec.Registry
	member      *member.Member
	controller  atomic.Pointer[controller.Controller]
	network     *netio.Server
	tls         tlsListeners
	// These two are nil with the schema registry off.
	schemaSockets atomic.Pointer[schemaSockets]
	schemaAccess  atomic.Pointer[schemaAccess]
	// networkUp tells the goroutine that applies dynamic configuration that broker and network are set.
	networkUp atomic.Bool

	// schemas is nil while the schema registry is off.
	schemas *registry.Service
	// manifestSubjects has the subjects of the KafkaSchemas.
	manifestSubjects manifests.Subjects

	eventLoops          int
	eventLoopsLimitedBy string

	stopStack
}

// New returns a broker that is not running yet. It writes no files and opens no sockets.
func New(o Options) *Server {
	s := &Server{
		config: o.Config, logger: o.Logger, level: o.LogLevel, version: o.Version, mode: chooseMode(o),
		health: &obs.Health{}, registry: obs.NewRegistry(), images: &meta.Images{}, ended: make(chan error, 1),
	}
	s.embedded = o.embedded
	s.certificates, s.kubernetes = expiry.NewMonitor(o.Logger), o.Kubernetes
	s.mountOf = systemMount
	s.bucketOpener = o.OpenBucket
	s.profiler = o.Profiler
	s.memory = budget.New(usableMemory())
	if s.servesSchemas() {
		s.memory.AddSchemas()
	}
	s.quotas = quota.NewManager(s.quotasOf)
	s.health.NotReady("start", "the broker is starting")
	return s
}

// Health is the state that /readyz shows. It may be called at any time.
func (s *Server) Health() *obs.Health { return s.health }

// Start returns when the broker accepts connections. If a step fails or ctx ends first,
// Start stops what it has started. It must be called at most once.
func (s *Server) Start(ctx context.Context) error {
	processMetrics(s.registry, s.health, s.version)
	budgetMetrics(s.registry, &s.memory)
	s.registry.Collect(addContainedPanics)
	for _, step := range []func(context.Context) error{
		s.watchCertificates,
		s.compilePolicies,
		s.checkSchemaRegistry,
		s.chooseSchemaPorts,
		s.startMemoryReturn,
		s.openRegistry,
		s.openMirror,
		s.startHTTP,
		s.openBucket,
		s.checkMounts,
		s.checkSettingsEarly,
		s.refuseEmptyVolume,
		s.startStore,
		s.checkSettingsOfHome,
		s.compareStandalone,
		s.startProfiling,
		s.startResources,
		s.startReconcilers,
		s.checkSettings,
		s.startQuotaReconciler,
		s.startUsers,
		s.startUserReconciler,
		s.startBroker,
		s.prepareArchiver,
		s.startMember,
		s.startProducerExpiry,
		s.startTiering,
		s.createInitial,
		s.startSchemas,
		s.startSchemaManifests,
		s.recordSettings,
		s.listenForSchemas,
		s.startNetwork,
		s.limitIPConnectionRate,
		s.startConsole,
		s.serveSchemas,
		s.announce,
		s.startMirror,
	} {
		if err := step(ctx); err != nil {
			s.health.NotReady("start", "the broker is stopping")
			s.abortStart(ctx, s.logger)
			return sharedvolume.ExplainBlocklisting(err)
		}
	}
	if s.networkStarted != nil {
		s.networkStarted()
	}
	if s.startArchiver != nil {
		s.startArchiver()
	}
	s.health.Ready("start")
	return nil
}

// Shutdown answers the requests in flight and stops the components in the reverse order of Start.
// A second call does nothing.
func (s *Server) Shutdown(ctx context.Context) error {
	s.health.NotReady("start", "the broker is stopping")
	return s.stopAll(ctx)
}

// Addr returns the address to which a listener of a started broker is bound, or nil if there is
// no listener of that name.
func (s *Server) Addr(listener string) net.Addr { return s.network.Addrs()[listener] }

// LogReady writes the "ready" line, which says where a started broker can be reached.
func (s *Server) LogReady(started time.Time) {
	var addresses []string
	for _, l := range s.config.Listeners {
		addresses = append(addresses, l.Name+"://"+s.Addr(l.Name).String())
	}
	logDirs, inMemory := s.mode.logDirs()
	if inMemory {
		logDirs = []string{}
	}
	attributes := append([]any{
		slog.Any("listeners", addresses), slog.Int("nodeId", int(s.config.NodeID)), slog.String("clusterId", s.store.ClusterID()),
		slog.Any("logDirs", logDirs), slog.Int("partitions", len(s.store.All())),
		slog.Float64("startMs", float64(time.Since(started).Microseconds())/1000), slog.String("version", s.version),
		slog.Int("eventLoops", s.eventLoops), slog.String("eventLoopsLimitedBy", s.eventLoopsLimitedBy),
	}, s.mode.readyAttributes()...)
	if s.bucket != nil {
		attributes = append(attributes, slog.String("bucket", s.bucket.String()))
	}
	if limit := memoryLimit(); limit > 0 {
		attributes = append(attributes, slog.Int64("memoryLimitBytes", limit))
	}
	if s.http != nil {
		attributes = append(attributes, slog.String("http", s.http.addr.String()))
	}
	if s.servesSchemas() {
		attributes = append(attributes, slog.Any("schemaRegistry", s.config.RegistryListeners()))
	}
	if s.config.LoopbackByDefault {
		s.logger.Info(fmt.Sprintf("only Kafka clients on this machine can connect; to serve the network, "+
			"set up logins (docs/security.md) or set listeners=PLAINTEXT://:%d", s.Addr(s.config.Listeners[0].Name).(*net.TCPAddr).Port))
	}
	s.logger.Info("ready", attributes...)
}
