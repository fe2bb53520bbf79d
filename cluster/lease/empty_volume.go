package lease

import (
	"context"
	"fmt"

	"kaas/kube"
	"kaas/kube/apistore"
	"kaas/meta"
	"kaas/obs"
)

// A rebuilt Kubernetes has no Leases, but the restored topics show that the cluster has run.

// startEmptyAnnotation on such a topic accepts an empty volume. Its value is the resource's uid, so it
// has no effect when it comes back from git or a backup after the next loss.
const startEmptyAnnotation = "kaas.io/start-empty"

// VetEmptyVolume implements server.Kubernetes. Its store lists the topics at the first call of vet,
// and watches them from then on.
func (a API) VetEmptyVolume() (vet func(context.Context) error, stop func(), _ error) {
	store, err := apistore.Open(apistore.Options{Client: a.Client, Config: a.Config, Logger: obs.Discard()})
	if err != nil {
		return nil, nil, err
	}
	vet = func(ctx context.Context) error {
		topics, _, err := store.List(ctx, meta.KindTopic)
		if err != nil {
			return fmt.Errorf("it is not known yet whether this cluster has run on another volume: %w", err)
		}
		witness := earlierRunWitness(topics, a.Client.Namespace)
		if witness == nil || witness.Metadata.Annotations[startEmptyAnnotation] == witness.Metadata.UID {
			return nil
		}
		namespace, name := store.Locate(witness)
		return fmt.Errorf("topic %s shows that this cluster has run on another volume; mount that one, or restore a backup. "+
			"If it is lost, start all topics without records with: kubectl -n %s annotate --overwrite kafkatopics.kaas.io %s %s=%s",
			witness.ClaimedName(), namespace, name, startEmptyAnnotation, witness.Metadata.UID)
	}
	return vet, func() { _ = store.Close() }, nil // Close always returns nil
}

// earlierRunWitness prefers the cluster's own namespace, so that a team does not decide for all.
// The list is sorted, so all brokers choose the same topic.
func earlierRunWitness(topics []meta.Object, ownNamespace string) (witness *meta.KafkaTopic) {
	for _, object := range topics {
		switch topic := object.(*meta.KafkaTopic); {
		case !kube.ShowsEarlierRun(topic):
		case topic.Metadata.Namespace == ownNamespace:
			return topic
		case witness == nil:
			witness = topic
		}
	}
	return witness
}
