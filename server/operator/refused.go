package operator

import (
	"log/slog"

	"kaas/kube/apistore"
	"kaas/meta"
	"kaas/obs"
)

// reportRefusals gives the resources of a apistore.Store.Refused their status, their Events and their
// place in the metrics. Brokers write the status of a KafkaSchema.
func reportRefusals(refused *apistore.Store, events *eventSource, logger *slog.Logger) (stop func()) {
	source := &eventSource{locate: events.locate, report: events.report, seen: map[string]readiness{}}
	for _, kind := range meta.KindsWhere(func(k meta.KindInfo) bool { return k.Scope == meta.WatchedNamespaces }) {
		source.newLoop(refused, obs.Discard(), kind).StartInBackground()
	}
	events.refused = source
	always := func() bool { return true }
	stopTopics := refused.ReportRefusals(meta.KindTopic, always, logger)
	stopUsers := refused.ReportRefusals(meta.KindUser, always, logger)
	return func() {
		stopUsers()
		stopTopics()
		source.stop()
	}
}
