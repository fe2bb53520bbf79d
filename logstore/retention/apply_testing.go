package retention

import "kaas/logstore/partition"

// Apply applies retention to one log, and returns the error that Check would only log.
func Apply(l *partition.Log, nowMs int64) error { return apply(l, nowMs, allLimits) }
