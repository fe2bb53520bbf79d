package profiling

import (
	"log/slog"
	"sync/atomic"

	"kaas/internal/clock"
	"kaas/meta/config"
)

// inUse is set while a broker pushes profiles. A process has only one CPU profiler, and its
// profiles cover all brokers.
var inUse atomic.Bool

// Start applies the profiling.* keys to the process. It pushes profiles until stop is called.
func Start(c *config.Broker, labels map[string]string, logger *slog.Logger) (stop func(), err error) {
	mutexFraction := int(c.ProfilingMutexProfileFraction)
	blockRateNs := int(c.ProfilingBlockProfileRateNs)
	if c.ProfilingPprofEnable {
		Contention(mutexFraction, blockRateNs)
	}
	if c.ProfilingPyroscopeServerAddress == "" {
		return func() {}, nil
	}
	if !inUse.CompareAndSwap(false, true) {
		logger.Warn("profiling.pyroscope.server.address has no effect: " +
			"another broker already pushes the profiles of this process")
		return func() {}, nil
	}
	stopPushing, err := Push(Options{
		ServerAddress:        c.ProfilingPyroscopeServerAddress,
		ApplicationName:      c.ProfilingPyroscopeApplicationName,
		TenantID:             c.ProfilingPyroscopeTenantID,
		User:                 c.ProfilingPyroscopeBasicAuthUser,
		Password:             c.ProfilingPyroscopeBasicAuthPassword,
		Labels:               labels,
		Types:                c.ProfilingPyroscopeProfileTypes,
		UploadInterval:       clock.FromMillis(c.ProfilingPyroscopeUploadIntervalMs),
		MutexProfileFraction: mutexFraction,
		BlockProfileRateNs:   blockRateNs,
		Logger:               logger,
	})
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
