package kube

import (
	"maps"
	"math"
	"strconv"
)

// withoutDeletion returns a config with retention and compaction turned off, for a spec in
// which a misspelt field may have asked to keep data. The keys are those of a topic, or of a
// broker's defaults. As part of status.config they show in DescribeConfigs, and they stay in
// force until a whole spec is accepted.
func withoutDeletion(config map[string]string, forBroker bool) map[string]string {
	retention, cleaner := "", ""
	if forBroker {
		retention, cleaner = "log.", "log.cleaner."
	}
	never := strconv.FormatInt(math.MaxInt64, 10)
	out := map[string]string{}
	maps.Copy(out, config)
	out[retention+"retention.ms"], out[retention+"retention.bytes"] = "-1", "-1"
	out[cleaner+"min.compaction.lag.ms"], out[cleaner+"max.compaction.lag.ms"] = never, never
	if _, set := out["remote.log.delete.on.disable"]; set {
		out["remote.log.delete.on.disable"] = "false"
	}
	return out
}
