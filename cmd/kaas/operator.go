//go:build linux

package main

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"time"

	"github.com/spf13/cobra"

	"kaas/cmd/kaas/healthsocket"
	"kaas/internal/limits"
	"kaas/kube/client"
	"kaas/meta/config"
	"kaas/obs"
	"kaas/server"
	"kaas/server/operator"
)

func operatorCommand() *cobra.Command {
	var overrides []string
	connection := client.Options{Component: "operator"}
	cmd := &cobra.Command{
		Use:   "operator [server.properties]",
		Short: "Run the Kubernetes operator",
		Long: `Run the operator, which validates kaas' custom resources and writes their status, their
Events and the users' Secrets. Brokers in Kubernetes serve what that status says.

Give it the broker's configuration: it takes num.partitions, the topic defaults, the
bounds of group settings, kubernetes.*, http.address and profiling.* from there. It needs
no volume.

Several operators elect one leader through a Lease. While the API server, a
CustomResourceDefinition or an RBAC right is missing, the operator says so and waits.
SIGTERM, SIGINT and SIGHUP release the Lease and exit with status 0.`,
		Example: `  # In a pod, with its service account and in its namespace
  kaas operator /etc/kaas/server.properties

  # Outside the cluster
  kaas operator --kubeconfig ~/.kube/config --namespace kafka`,
		Args: oneFile,
		RunE: func(_ *cobra.Command, files []string) error {
			cfg, warnings, err := config.LoadBroker(files, os.Environ(), overrides)
			if err != nil {
				return err
			}
			logger := obs.NewLogger(os.Stderr, isTerminal(os.Stderr), new(slog.LevelVar))
			for _, w := range warnings {
				logger.Warn(w.Message)
			}
			connection.Logger = logger
			client, err := client.Connect(connection)
			if err != nil {
				return err
			}
			return operate(operator.Options{Client: client, Config: cfg, Logger: logger, Version: versionText()})
		},
	}
	cmd.Flags().StringVar(&connection.Kubeconfig, "kubeconfig", "", "the kubeconfig `file` (default: the pod's service account)")
	cmd.Flags().StringVar(&connection.Namespace, "namespace", "", "the cluster's `namespace` (default: that of the kubeconfig's context or of the pod)")
	cmd.Flags().StringArrayVar(&overrides, "override", nil, "a `key=value` that overrides the file and the environment; may be repeated")
	return cmd
}

// operate runs an operator until a signal ends it.
func operate(options operator.Options) error {
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, stopSignals()...)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		options.Logger.Info("stopping", slog.String("signal", (<-signals).String()))
		cancel()
		os.Exit(awaitForcedExit(signals, time.Now(), limits.ForcedExitTimeout, options.Logger))
	}()

	o, err := operator.New(options)
	if err != nil {
		return err
	}
	defer healthsocket.Serve(o.Health().State, options.Logger)()
	server.LimitHeap()
	if err := o.Run(ctx); err != nil {
		return err
	}
	options.Logger.Info("stopped")
	return nil
}
