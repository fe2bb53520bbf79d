// Package profiling pushes the Go runtime's profiles to a Pyroscope server. Start implements
// server.Profiler. Only the programs connect the two, so a broker in a user's test does not link
// Pyroscope's client.
package profiling

import (
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/grafana/pyroscope-go"

	"kaas/internal/clock"
	"kaas/internal/text"
	"kaas/meta/config"
	"kaas/obs"
)

// stopTimeout bounds the last push, so that an unreachable server does not delay the broker's stop.
const stopTimeout = 3 * time.Second

// inUse is set while a broker pushes profiles. A process has only one CPU profiler, and its
// profiles cover all brokers.
var inUse atomic.Bool

// Start applies the profiling.* keys to the process. It pushes profiles until stop is called.
func Start(c *config.Broker, labels map[string]string, logger *slog.Logger) (stop func(), err error) {
	if c.ProfilingPprofEnable {
		recordContention(c, func(string) bool { return true })
	}
	if c.ProfilingPyroscopeServerAddress == "" {
		return func() {}, nil
	}
	if !inUse.CompareAndSwap(false, true) {
		logger.Warn("profiling.pyroscope.server.address has no effect: " +
			"another broker already pushes the profiles of this process")
		return func() {}, nil
	}
	stopPushing, err := push(c, labels, logger)
	if err != nil {
		inUse.Store(false)
		return nil, err
	}
	return func() {
		defer inUse.Store(false)
		// A lost profile does not make the broker's stop unclean.
		if err := stopPushing(); err != nil {
			logger.Warn("the profiler did not stop cleanly", slog.Any("error", err))
		}
	}, nil
}

// push starts Pyroscope's client. stop pushes what has been collected. If it gives up after
// stopTimeout, the client's goroutines end with the process.
func push(c *config.Broker, labels map[string]string, logger *slog.Logger) (stop func() error, err error) {
	names := c.ProfilingPyroscopeProfileTypes
	var types []pyroscope.ProfileType
	for _, name := range names {
		types = append(types, pyroscope.ProfileType(name))
	}
	recordContention(c, func(prefix string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, prefix) })
	})
	profiler, err := pyroscope.Start(pyroscope.Config{
		ServerAddress:     c.ProfilingPyroscopeServerAddress,
		ApplicationName:   c.ProfilingPyroscopeApplicationName,
		TenantID:          c.ProfilingPyroscopeTenantID,
		BasicAuthUser:     c.ProfilingPyroscopeBasicAuthUser,
		BasicAuthPassword: c.ProfilingPyroscopeBasicAuthPassword,
		Tags:              labels,
		ProfileTypes:      types,
		UploadRate:        clock.FromMillis(c.ProfilingPyroscopeUploadIntervalMs),
		Logger:            &clientLog{logger: logger, failed: obs.Limited{Every: time.Minute}},
		// A full collection before each heap profile would stall the data path.
		DisableGCRuns: true,
	})
	address := text.RedactURL(c.ProfilingPyroscopeServerAddress)
	if err != nil {
		return nil, fmt.Errorf("profiling.pyroscope.server.address %s: %s", address, text.RedactMessage(err.Error()))
	}
	return func() error {
		done := make(chan error, 1)
		go func() {
			// The client's flush waits for ever for a CPU profile that is not taken.
			if slices.Contains(names, "cpu") {
				profiler.Flush(true)
			}
			done <- profiler.Stop()
		}()
		select {
		case err := <-done:
			return err
		case <-time.After(stopTimeout):
			return fmt.Errorf("the last profiles were not pushed to %s within %v", address, stopTimeout)
		}
	}, nil
}

// recordContention makes the runtime sample mutex contention and blocking at the configured rates.
// wanted gets the prefix of their profile types.
func recordContention(c *config.Broker, wanted func(prefix string) bool) {
	if c.ProfilingMutexProfileFraction > 0 && wanted("mutex_") {
		runtime.SetMutexProfileFraction(int(c.ProfilingMutexProfileFraction))
	}
	if c.ProfilingBlockProfileRateNs > 0 && wanted("block_") {
		runtime.SetBlockProfileRate(int(c.ProfilingBlockProfileRateNs))
	}
}

// clientLog is the client's logger. It reports failed pushes at most once a minute.
type clientLog struct {
	logger *slog.Logger
	failed obs.Limited
}

func (l *clientLog) Infof(format string, args ...any) {
	l.logger.Debug(text.RedactMessage(fmt.Sprintf(format, args...)))
}
func (l *clientLog) Debugf(string, ...any) {}
func (l *clientLog) Errorf(format string, args ...any) {
	l.failed.Warn(l.logger, "a profile was not pushed", slog.String("reason", text.RedactMessage(fmt.Sprintf(format, args...))))
}
