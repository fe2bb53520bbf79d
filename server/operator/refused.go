package operator

import (
	"context"
	"log/slog"

	"kaas/kube/apistore"
	"kaas/kube/userkeys"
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

// keysOfRefused keeps the keys of refused users too. Only they tell whether a Secret or an admin
// request has set the password last, which matters when the prefix is back.
type keysOfRefused struct {
	*userkeys.Keeper
	listRefused func() ([]meta.Object, string, error)
	logger      *slog.Logger
}

func keepKeysOfRefused(ctx context.Context, keeper *userkeys.Keeper, refused *apistore.Store, logger *slog.Logger) keysOfRefused {
	return keysOfRefused{keeper, func() ([]meta.Object, string, error) { return refused.List(ctx, meta.KindUser) }, logger}
}

// Retain implements kube.UserPasswords.
func (k keysOfRefused) Retain(uids map[string]bool) {
	users, _, err := k.listRefused()
	if err != nil {
		k.logger.Warn("cannot list the refused users; the keys of deleted users stay until the next list", "error", err)
		return
	}
	for _, user := range users {
		uids[user.Meta().UID] = true
	}
	k.Keeper.Retain(uids)
}
