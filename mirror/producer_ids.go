package mirror

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/logstore/checkpoint"
	"kaas/meta"
	"kaas/meta/config"
)

// lowProducerIDs is below every id that kaas takes from the clock, and above those of Kafka.
var lowProducerIDs = checkpoint.ProducerIDAt(time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli())

// checkProducerIDs returns why this broker must not begin to mirror, or "".
//
// Kafka counts producer ids from 0, and a copy knows the source's producers. If a producer of this
// cluster had one of their ids, a promoted partition would acknowledge its records as duplicates
// and drop them. New ids come from the clock, but an early release or an import may have left low
// ones in use. Once a move has begun, low ids are those of producers that have come over.
func (w *watcher) checkProducerIDs(ctx context.Context, partitions []*partition) (refusal string) {
	if w.idsAreHigh || w.hasMirrored(partitions) {
		return ""
	}
	user, err := w.findLowProducerID(ctx)
	switch {
	case err != nil:
		return fmt.Sprintf("broker %d cannot check its producer ids yet: %v", w.o.Config.NodeID, err)
	case user != "":
		return user + ", which a producer of the source may have too, so records could be dropped " +
			"as duplicates; mirror into a new cluster, or restart this cluster's producers with new " +
			"transactional ids and wait until the old ids have expired"
	}
	w.idsAreHigh = true
	return ""
}

func (w *watcher) hasMirrored(partitions []*partition) bool {
	follows := func(p *partition) bool { return p.log.Mirror().File != nil }
	// The key alone may be from a manifest. It counts only where this broker has no log to look at.
	led := map[string]bool{}
	for _, p := range partitions {
		led[p.log.Topic] = led[p.log.Topic] || p.log.ID == 0
	}
	promoted := func(t *meta.Topic) bool {
		return !led[t.Name] && t.Config[config.MirrorStateKey] == config.MirrorPromoted
	}
	return slices.ContainsFunc(partitions, follows) || slices.ContainsFunc(w.o.Images.Load().Topics(), promoted)
}

// findLowProducerID names one user of a low id, or returns "".
func (w *watcher) findLowProducerID(ctx context.Context) (string, error) {
	for _, log := range w.o.AllLogs() {
		producers, err := log.Producers().TryList()
		if err != nil {
			return "", err
		}
		for _, p := range producers {
			if p.ID < lowProducerIDs && log.Mirror().File == nil {
				return fmt.Sprintf("%s-%d knows the low producer id %d", log.Topic, log.ID, p.ID), nil
			}
		}
	}
	request := kmsg.NewPtrListTransactionsRequest()
	response, err := request.RequestWith(ctx, w.o.Cluster.self())
	if err != nil {
		return "", err
	}
	for _, t := range response.TransactionStates {
		if t.ProducerID < lowProducerIDs {
			return fmt.Sprintf("the transactional id %q has the low producer id %d", t.TransactionalID, t.ProducerID), nil
		}
	}
	return "", kerr.ErrorForCode(response.ErrorCode)
}
