//go:build linux

package main

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"kaas/meta/config"
)

// restartMinUptime keeps a broker whose incarnations end at once from restarting in a busy loop.
const restartMinUptime = 2 * time.Second

// restartedVariable is set in the environment of a process that execSelf has started.
const restartedVariable = "KAAS_RESTARTED"

// loadBroker loads the configuration. In cluster mode node.id defaults to the ordinal of a StatefulSet's pod.
func loadBroker(files, overrides []string, mode modeFlags, podName string) (*config.Broker, []config.Warning, error) {
	if mode.ephemeral {
		return config.LoadEphemeral(files, os.Environ(), overrides)
	}
	cfg, warnings, err := config.LoadBroker(files, os.Environ(), overrides)
	if err != nil || mode.dev || mode.standalone || cfg.IsSet("node.id") {
		return cfg, warnings, err
	}
	ordinal, ok := podOrdinal(podName)
	if !ok {
		return cfg, warnings, nil
	}
	return config.LoadBroker(files, os.Environ(), append(slices.Clone(overrides), "node.id="+ordinal))
}

// podOrdinal returns the 2 of kaas-2.
func podOrdinal(podName string) (ordinal string, ok bool) {
	dash := strings.LastIndexByte(podName, '-')
	ordinal = podName[dash+1:]
	n, err := strconv.ParseUint(ordinal, 10, 31)
	return ordinal, dash > 0 && err == nil && strconv.FormatUint(n, 10) == ordinal
}

// restartWhenEnded replaces the process when its incarnation ends. Nothing of the old one can then write
// any more, even a goroutine that hangs on the volume, and the pod is spared the kubelet's backoff.
func restartWhenEnded(ended <-chan error, stopping <-chan struct{}, started time.Time, logger *slog.Logger) {
	reason := <-ended
	logger.Error("this broker has lost its partitions and starts again", slog.Any("reason", reason))
	select {
	case <-stopping:
	case <-time.After(time.Until(started.Add(restartMinUptime))):
	}
	select {
	case <-stopping:
		logger.Error("exiting instead, because the broker was asked to stop")
	default:
		fmt.Fprintf(os.Stderr, "kaas: cannot start again: %v\n", execSelf())
	}
	os.Exit(1)
}

// execSelf returns only with an error. It keeps the path, from which the process gets its name, unless
// that file is gone.
func execSelf() error {
	if err := os.Setenv(restartedVariable, "1"); err != nil {
		return err
	}
	if path, err := os.Executable(); err == nil {
		_ = syscall.Exec(path, os.Args, os.Environ())
	}
	return syscall.Exec("/proc/self/exe", os.Args, os.Environ())
}
