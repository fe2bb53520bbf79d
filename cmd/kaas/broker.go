//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"kaas/archive/stores"
	"kaas/cluster/lease"
	"kaas/cmd/kaas/healthsocket"
	"kaas/internal/limits"
	"kaas/kube/client"
	"kaas/meta/config"
	"kaas/obs"
	"kaas/server"
	"kaas/server/profiling"
)

// signalEcho is how long after the first signal another one counts as the
// same: timeout and make pass one on that the process group has had already.
const signalEcho = 100 * time.Millisecond

const brokerExamples = `  # Listen on localhost:9092 and store data in ./kaas-data
  kaas broker

  # Serve the whole network, without a login
  kaas broker --override listeners=PLAINTEXT://:9092

  # Use a Kafka configuration file; keys that do not apply are listed in one log line
  kaas broker server.properties

  # Override single keys of the file and of KAFKA_ variables
  kaas broker --override log.dirs=/var/lib/kaas --override num.partitions=3

  # Use the environment variables of the Apache, Confluent, Bitnami and wurstmeister images
  KAFKA_LISTENERS=PLAINTEXT://localhost:19092 KAFKA_LOG_DIRS=./data KAFKA_CREATE_TOPICS=orders:3:1 kaas broker

  # Take topics and users from custom resources; kaas operator must run too
  kaas broker --kubeconfig ~/.kube/config --namespace kafka

  # Also serve a schema registry on port 8081
  kaas broker --schema-registry

  # Keep everything in memory and auto-create topics
  kaas broker --dev

  # A broker for tests, on a free port, which removes its data when it stops
  kaas broker --ephemeral --override listeners=PLAINTEXT://127.0.0.1:0`

func brokerCommand() *cobra.Command {
	var overrides []string
	var mode modeFlags
	var schemaRegistry bool
	cmd := &cobra.Command{
		Use:   "broker [server.properties]",
		Short: "Run a broker",
		Long: `Run a broker. Without a file it listens on localhost:9092 and keeps its data in
./kaas-data. Other machines can connect only if listeners or advertised.listeners is
set, or if it runs in the kaas image or in a pod.

Configuration keys and units are Apache Kafka's, and so are most defaults. The main
exception is flush.messages=1: kaas syncs records to disk before it answers acks=all.
docs/reference/configuration.md lists the keys and marks each default that differs.

KAFKA_ environment variables override the file (KAFKA_LOG_DIRS and KAFKA_CFG_LOG_DIRS
set log.dirs), and --override overrides both.
A setting that kaas cannot apply causes a warning. It is an error if ignoring it
would weaken security or keep data for less time, or if it names other nodes of a
Kafka cluster, as controller.quorum.voters can.

SIGTERM, SIGINT and SIGHUP stop the broker. It stops accepting connections, answers
the requests in flight, syncs its logs and exits with status 0. A second signal makes
it exit immediately. Under nohup, SIGHUP stays ignored.

With --kubeconfig, or in a pod that sets MY_POD_NAME, the broker runs in cluster mode:
topics, users and configuration are custom resources, brokers that share log.dirs form
a cluster, and node.id defaults to the ordinal in MY_POD_NAME. See docs/kubernetes.md.

With --schema-registry, the broker serves the REST API of Confluent's schema registry
on port 8081, and owns the topic _schemas. It takes its host and TLS from the first
listener that requires a login, or else from the first listener. If any listener
requires a login, the registry does too.

With --dev, everything is kept in memory and topics are auto-created. DeleteTopics and
DeleteRecords work. Requests that write resources (CreateTopics, config changes,
passwords) are refused. ACLs are accepted but not stored.

With --ephemeral, the broker serves the whole admin API as Kafka does, but keeps
nothing. It does not sync, a new group does not wait for more members, and its data is
in a temporary directory that it removes when it stops. That directory is in $TMPDIR,
or in log.dirs if that is set, which must then hold no data. See docs/in-tests.md.`,
		Example: brokerExamples,
		Args:    oneFile,
		RunE: func(cmd *cobra.Command, files []string) error {
			started := time.Now()
			cfg, warnings, err := loadBroker(files, overrides, mode, os.Getenv("MY_POD_NAME"))
			if err != nil {
				return err
			}
			if err := config.CheckInitialTopics(cfg.InitialTopics); err != nil {
				return err
			}
			cfg.Dev = mode.dev
			if schemaRegistry {
				server.EnableSchemaRegistry(cfg)
			}
			level := new(slog.LevelVar) // INFO; kafka-configs --entity-type broker-loggers changes it
			logger := obs.NewLogger(os.Stderr, isTerminal(os.Stderr), level)
			for _, w := range warnings {
				logger.Warn(w.Message)
			}
			options := server.Options{Config: cfg, Logger: logger, LogLevel: level, Version: versionText(), ForceStandalone: mode.standalone}
			options.Restarted = os.Getenv(restartedVariable) != ""
			options.OpenBucket = stores.OpenWithin
			options.Profiler = profiling.Start
			client, err := mode.connect(cmd, os.Getenv("MY_POD_NAME"), logger)
			if err != nil {
				return err
			}
			if client != nil {
				options.Kubernetes = lease.API{Client: client, Config: cfg, Logger: logger}
			}
			notes, err := cfg.CheckContainer(options.Kubernetes != nil)
			if err != nil {
				return err
			}
			for _, note := range notes {
				logger.Warn(note)
			}
			return serve(options, started)
		},
	}
	cmd.Flags().StringArrayVar(&overrides, "override", nil, "a `key=value` that overrides the file and the environment; may be repeated")
	cmd.Flags().BoolVar(&schemaRegistry, "schema-registry", false, "serve a schema registry on port 8081, or at schema.registry.listeners")
	cmd.Flags().BoolVar(&mode.dev, "dev", false, "keep everything in memory; topics are auto-created and can be deleted")
	cmd.Flags().BoolVar(&mode.ephemeral, "ephemeral", false, "for tests: do not sync, and remove all data at the end")
	cmd.Flags().StringVar(&mode.kubeconfig, "kubeconfig", "", "run in cluster mode, with the resources of the Kubernetes API server that this `file` names")
	cmd.Flags().StringVar(&mode.namespace, "namespace", "", "the `namespace` of the resources in cluster mode; by default that of the kubeconfig or the pod")
	cmd.Flags().BoolVar(&mode.standalone, "standalone", false, "keep resources in files even if MY_POD_NAME is set or the directory was used in cluster mode")
	return cmd
}

// modeFlags choose between standalone, ephemeral, dev and cluster mode.
type modeFlags struct {
	dev, standalone       bool
	ephemeral             bool
	kubeconfig, namespace string
}

// connect returns the client for cluster mode, or nil for the other modes. It makes no network call.
func (f modeFlags) connect(cmd *cobra.Command, podName string, logger *slog.Logger) (*client.Client, error) {
	local := f.dev || f.standalone || f.ephemeral
	switch {
	case cmd.Flags().Changed("kubeconfig") && f.kubeconfig == "":
		return nil, errors.New("--kubeconfig is empty; give it the path of a kubeconfig file")
	case f.dev && f.standalone:
		return nil, errors.New("--dev and --standalone select different modes; use one of them")
	case f.ephemeral && (f.dev || f.standalone):
		return nil, errors.New("--ephemeral, --dev and --standalone select different modes; use one of them")
	case f.ephemeral && f.kubeconfig+f.namespace != "":
		return nil, errors.New("--ephemeral has no Kubernetes resources; remove --ephemeral, or --kubeconfig and --namespace")
	case f.dev && f.kubeconfig+f.namespace != "":
		return nil, errors.New("--dev has no Kubernetes resources; remove --dev, or --kubeconfig and --namespace")
	case f.standalone && f.kubeconfig+f.namespace != "":
		return nil, errors.New("--standalone has no Kubernetes resources; remove --standalone, or --kubeconfig and --namespace")
	case f.namespace != "" && f.kubeconfig == "" && podName == "":
		return nil, errors.New("--namespace is for cluster mode; add --kubeconfig FILE, or set MY_POD_NAME in a pod")
	case local || f.kubeconfig == "" && podName == "":
		return nil, nil
	}
	client, err := client.Connect(client.Options{Kubeconfig: f.kubeconfig, Namespace: f.namespace, Component: "broker", Logger: logger})
	if err != nil && f.kubeconfig == "" {
		return nil, fmt.Errorf("%w. MY_POD_NAME selects cluster mode; to keep resources in files, add --standalone or unset the variable", err)
	}
	return client, err
}

// oneFile checks the arguments. A key=value without its flag is a mistake that is
// made easily, and as a file it would only not exist.
func oneFile(_ *cobra.Command, args []string) error {
	shown := slices.Clone(args)
	for i, arg := range args {
		if strings.Contains(arg, "=") {
			shown[i] = config.RedactSetting(arg)
		}
	}
	if len(args) > 1 {
		return fmt.Errorf("expected at most one configuration file, got %q; see kaas broker --help", shown)
	}
	if len(args) == 1 && strings.Contains(args[0], "=") {
		if _, err := os.Stat(args[0]); errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("configuration file %s does not exist; to set a key, use --override key=value", shown[0])
		}
	}
	return nil
}

func isTerminal(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// stopSignals end the broker, as they end a JVM: SIGHUP, which a terminal sends when
// it is closed, not when the broker was told to ignore it (nohup).
func stopSignals() []os.Signal {
	signals := []os.Signal{syscall.SIGTERM, syscall.SIGINT}
	if !signal.Ignored(syscall.SIGHUP) {
		signals = append(signals, syscall.SIGHUP)
	}
	return signals
}

// serve runs a broker until a signal ends it.
func serve(options server.Options, started time.Time) (err error) {
	logger := options.Logger
	signals := make(chan os.Signal, 2) // two: the second one must not be lost while the first is handled
	signal.Notify(signals, stopSignals()...)
	// The directories come after the handler, so that no signal leaves them behind.
	var temporary server.EphemeralDirs
	if options.Config.Ephemeral {
		if options.Config, temporary, err = server.MakeEphemeralDirs(options.Config); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, temporary.Remove()) }()
		// A test harness may close the log's pipe after the line "ready". The next line would
		// then end the process, and leave the directories.
		signal.Ignore(syscall.SIGPIPE)
		logger.Warn("this broker is ephemeral and keeps nothing: "+
			"it does not sync, and removes all data when it stops", slog.Any("logDirs", temporary))
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	stopping := make(chan os.Signal, 1)
	go func() {
		received := <-signals
		first := time.Now() // before the stop is logged: who has read that and waited sends no echo
		stopping <- received
		cancel() // a start that is still under way ends here
		status := awaitForcedExit(signals, first, limits.ForcedExitTimeout, logger)
		if err := temporary.Remove(); err != nil {
			logger.Error("temporary data is left behind", slog.Any("error", err))
		}
		os.Exit(status)
	}()

	server.LimitHeap() // before the start, whose recovery may fill the heap
	s := server.New(options)
	defer healthsocket.Serve(s.Health().State, logger)()
	go restartWhenEnded(s.Ended(), ctx.Done(), started, logger)
	if err := s.Start(ctx); err != nil {
		if ctx.Err() != nil {
			return nil // asked to stop before it was ready; what was opened is closed again
		}
		return err
	}
	s.LogReady(started)
	logger.Info("stopping", slog.String("signal", (<-stopping).String()))
	stopCtx, cancelStop := context.WithTimeout(context.Background(), limits.StopTimeout)
	defer cancelStop()
	began := time.Now()
	if err := s.Shutdown(stopCtx); err != nil {
		return err
	}
	logger.Info("stopped", slog.Float64("stopMs", float64(time.Since(began).Microseconds())/1000))
	return nil
}

// awaitForcedExit returns the exit code of a broker that does not get to its end:
// a second signal came, or limit has passed since the first one because the start
// or the stop hangs in the file system, where nothing can be cancelled.
func awaitForcedExit(signals <-chan os.Signal, first time.Time, limit time.Duration, logger *slog.Logger) int {
	hangs := time.After(time.Until(first.Add(limit)))
	for {
		select {
		case s := <-signals:
			if time.Since(first) < signalEcho {
				continue
			}
			logger.Warn("second signal: exiting immediately, without a final commit", slog.String("signal", s.String()))
			return 128 + int(s.(syscall.Signal))
		case <-hangs:
			logger.Error("shutdown timed out: exiting without a final commit", slog.Duration("after", limit))
			return 1
		}
	}
}
