// Package kuberestore gives Kubernetes the resources of a backup, before brokers start on the restored
// volume. It deletes nothing. What exists already is newer than the backup or comes from the user's
// manifests, so it stays unless it would keep the restored records from being served.
package kuberestore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"kaas/archive/backup"
	"kaas/cluster/lease"
	"kaas/internal/parallel"
	"kaas/kube/apistore"
	"kaas/kube/client"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/obs"
)

const (
	// restoreKubernetesWait bounds the first lists of resources, and the wait for the operator.
	restoreKubernetesWait = time.Minute
	// restoreKubernetesWriters is how many resources are created at once.
	restoreKubernetesWriters = 8
)

// creationOrder has the topics last, so that their defaults and ACLs are there before them.
func creationOrder() []meta.Kind {
	order := meta.AllKinds()
	slices.Reverse(order)
	return order
}

// Target is a backup.ResourceTarget.
type Target struct {
	Client *client.Client
	Config *config.Broker
	// GoBack says that the user has asked for an earlier state. It brings back the resources that were
	// deleted since, the configuration of topics, and their defaults.
	GoBack bool
	// Out gets a line for each difference between Kubernetes and the backup.
	Out io.Writer

	// expected has the configurations that must be in force before a broker starts.
	expected map[identity]map[string]any
}

// identity is what a resource stands for, whatever its name.
type identity struct {
	kind meta.Kind
	name string
}

func identityOf(object meta.Object) identity {
	id := identity{object.ResourceKind(), meta.ClaimedName(object)}
	switch {
	case id.kind != meta.KindBrokerConfig:
	case id.name == "":
		id.name = "all brokers"
	default:
		id.name = "broker " + id.name
	}
	return id
}

func (id identity) String() string { return fmt.Sprintf("%s %q", id.kind, id.name) }

// withStore calls use with the cluster's present resources.
func (t *Target) withStore(ctx context.Context, use func(meta.ResourceStore, map[identity]meta.Object) error) (err error) {
	store, err := apistore.Open(apistore.Options{Client: t.Client, Config: t.Config, Logger: obs.Discard()})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	present, err := list(ctx, store, meta.AllKinds()...)
	if err != nil {
		return err
	}
	// The resources of a namespace that cannot be read would pass for missing, and keep a mistaken retention.
	_, unseen, _, err := store.ListSeen(ctx, meta.KindTopic)
	for _, reason := range unseen {
		if errors.Is(reason, meta.ErrForbidden) {
			err = errors.Join(err, reason)
		}
	}
	if err != nil {
		return fmt.Errorf("cannot list the topics of all watched namespaces; are their RoleBindings in place? %w", err)
	}
	return use(store, present)
}

// list returns the oldest resource of each identity, which is the one in force.
func list(ctx context.Context, store meta.ResourceStore, wanted ...meta.Kind) (map[identity]meta.Object, error) {
	listing, cancel := context.WithTimeout(ctx, restoreKubernetesWait)
	defer cancel()
	present := map[identity]meta.Object{}
	for _, kind := range wanted {
		objects, _, err := store.List(listing, kind)
		if errors.Is(err, meta.ErrNotInstalled) {
			continue // withoutUninstalled tells the user, if the backup has such resources
		}
		if err != nil {
			return nil, fmt.Errorf("cannot list the %s resources; are the CRDs installed, and has this account the brokers' rights? %w", kind, err)
		}
		for _, object := range objects {
			if other := present[identityOf(object)]; other == nil || meta.CompareAge(object, other) < 0 {
				present[identityOf(object)] = object
			}
		}
	}
	return present, nil
}

// Check implements backup.ResourceTarget.
func (t *Target) Check(ctx context.Context, clusterID string) error {
	// Brokers on another volume would act on the resources, and their Leases would pass for the new brokers'.
	if b, running, err := lease.Running(ctx, t.Client, t.Config); err != nil {
		return err
	} else if running {
		return fmt.Errorf("broker %d is running on %s; stop all brokers of %s/%s first", b.ID, b.Host, t.Client.Namespace, t.Config.KubernetesCluster())
	}
	if expected, err := lease.ExpectedCluster(ctx, t.Client, t.Config); err != nil {
		return err
	} else if expected.ID != "" && expected.ID != clusterID && !expected.Unused {
		return fmt.Errorf("the backup is of cluster %s, but cluster %s has run as %s/%s. Restore into another namespace, or give that cluster up with: %s",
			clusterID, expected.ID, t.Client.Namespace, t.Config.KubernetesCluster(), lease.ForgetCommand(t.Client, t.Config))
	}
	return t.withStore(ctx, func(meta.ResourceStore, map[identity]meta.Object) error { return nil })
}

// Apply implements backup.ResourceTarget.
func (t *Target) Apply(ctx context.Context, m backup.Manifests) error {
	saved, err := t.decode(m)
	if err == nil {
		err = t.withStore(ctx, func(store meta.ResourceStore, present map[identity]meta.Object) error {
			saved := t.withoutUninstalled(ctx, store, saved)
			if err := t.apply(ctx, store, withUntrashed(saved, m.Trash, present), present); err != nil {
				return err
			}
			return t.awaitInForce(ctx, store)
		})
	}
	if err != nil {
		return fmt.Errorf("%w. Correct that, or restore without --kubernetes and apply the manifests in resources/ yourself", err)
	}
	return nil
}

// withoutUninstalled leaves out the resources of the optional kinds that Kubernetes does not serve.
func (t *Target) withoutUninstalled(ctx context.Context, store meta.ResourceStore, saved []meta.Object) []meta.Object {
	for _, kind := range meta.KindsWhere(func(k meta.KindInfo) bool { return k.Need == meta.CRDOptional }) {
		_, _, err := store.List(ctx, kind)
		if !errors.Is(err, meta.ErrNotInstalled) {
			continue
		}
		before := len(saved)
		saved = slices.DeleteFunc(saved, func(object meta.Object) bool { return object.ResourceKind() == kind })
		if skipped := before - len(saved); skipped > 0 {
			fmt.Fprintf(t.Out, "warning: %d %s resources are not created; apply them from resources/ later: %v\n",
				skipped, kind, err)
		}
	}
	return saved
}

func (t *Target) apply(ctx context.Context, store meta.ResourceStore, saved []meta.Object, present map[identity]meta.Object) error {
	// Only a broker creates the resources of internal topics, so they show that this cluster has run here.
	survived := slices.ContainsFunc(saved, func(object meta.Object) bool {
		topic, _ := object.(*meta.KafkaTopic)
		return topic != nil && meta.IsInternalTopicName(topic.ClaimedName()) && isSameTopic(topic, present[identityOf(object)])
	})
	t.expected = map[identity]map[string]any{}
	var missing []meta.Object
	newer := maps.Clone(present)
	for _, object := range saved {
		id := identityOf(object)
		delete(newer, id)
		topic, isTopic := object.(*meta.KafkaTopic)
		brokers, isBrokers := object.(*meta.KafkaBrokerConfig)
		switch other := present[id]; {
		case isTopic && meta.IsInternalTopicName(id.name) && (!t.GoBack || !isSameTopic(topic, other)): // the brokers fit these to the volume
		case other != nil && isTopic:
			if err := t.adjustTopic(ctx, store, topic, other.(*meta.KafkaTopic)); err != nil {
				return fmt.Errorf("cannot change %v: %w", id, err)
			}
		case other != nil && isBrokers:
			if err := t.adjustBrokerConfig(ctx, store, asInForce(brokers).Spec.Config, other.(*meta.KafkaBrokerConfig)); err != nil {
				return err
			}
		case isBrokers && t.GoBack:
			brokers = asInForce(brokers)
			missing = append(missing, brokers)
			if servesTopics(present) { // otherwise brokers wait for the operator anyway
				t.expected[id] = brokers.Spec.Config
			}
		case other != nil:
			t.reportKept(object, other, survived)
		case isTopic && !topic.Status.TopicID.IsZero():
			missing = append(missing, topic.WithRequestedID())
		case isTopic || !survived || t.GoBack:
			missing = append(missing, object)
		default: // a user may have been revoked
			fmt.Fprintf(t.Out, "%v was deleted after the backup and stays deleted; its manifest is in resources/\n", id)
		}
	}
	for _, id := range sortedIdentities(newer) {
		if brokers, ok := newer[id].(*meta.KafkaBrokerConfig); !ok {
			t.reportNewer(id)
		} else if err := t.adjustBrokerConfig(ctx, store, nil, brokers); err != nil {
			return err
		}
	}
	if t.GoBack {
		t.reportStatic()
		t.reportPasswords(present)
	}
	if survived {
		for _, object := range missing {
			fmt.Fprintf(t.Out, "%v was deleted after the backup and comes back\n", identityOf(object))
		}
	}
	if err := create(ctx, store, missing); err != nil {
		return err
	}
	fmt.Fprintf(t.Out, "created %d resources in Kubernetes\n", len(missing))
	return nil
}

func isSameTopic(saved *meta.KafkaTopic, present meta.Object) bool {
	topic, ok := present.(*meta.KafkaTopic)
	return ok && topic.Status.TopicID == saved.Status.TopicID
}

// servesTopics reports whether the operator has accepted any topic.
func servesTopics(present map[identity]meta.Object) bool {
	for _, object := range present {
		if topic, ok := object.(*meta.KafkaTopic); ok && !topic.Status.TopicID.IsZero() {
			return true
		}
	}
	return false
}

// create stops at the first error.
func create(ctx context.Context, store meta.ResourceStore, objects []meta.Object) error {
	for group := range slices.Chunk(objects, restoreKubernetesWriters) {
		errs := parallel.Map(len(group), len(group), func(i int) error {
			_, err := store.Create(ctx, group[i])
			return err
		})
		for i, err := range errs {
			if err != nil {
				return fmt.Errorf("cannot create %v: %w", identityOf(group[i]), err)
			}
		}
	}
	return nil
}

// adjustTopic leaves it to the brokers to give a resource the id and partitions of the restored records.
// They do not overwrite an annotation that asks for another id.
func (t *Target) adjustTopic(ctx context.Context, store meta.ResourceStore, saved, present *meta.KafkaTopic) error {
	id, wanted, changed := identityOf(saved), saved, present.Copy()
	if !saved.Status.TopicID.IsZero() {
		wanted = saved.WithRequestedID()
		if asked := present.Metadata.Annotations[meta.TopicIDAnnotation]; asked != "" {
			changed.Metadata.Annotations[meta.TopicIDAnnotation] = saved.Status.TopicID.String()
		}
		if !present.Status.TopicID.IsZero() && present.Status.TopicID != saved.Status.TopicID {
			fmt.Fprintf(t.Out, "%v was created again after the backup; it gets the backup's id and records\n", id)
		}
	}
	if differences := describeDifferences(wanted.Spec.Config, present.Spec.Config); differences != "" && t.GoBack {
		changed.Spec.Config = earlierConfig(wanted, present) // a mistaken retention would delete the records again
		fmt.Fprintf(t.Out, "%v gets the backup's configuration: %s\n", id, differences)
	} else if differences != "" {
		fmt.Fprintf(t.Out, "warning: %v keeps its configuration, which will apply to the restored records: %s\n", id, differences)
	}
	// The status of another topic id never applies to the restored records.
	if t.GoBack && !present.Status.TopicID.IsZero() && (isSameTopic(saved, present) || saved.Status.TopicID.IsZero()) {
		t.expected[id] = changed.Spec.Config
	}
	if maps.Equal(changed.Metadata.Annotations, present.Metadata.Annotations) && describeDifferences(changed.Spec.Config, present.Spec.Config) == "" {
		return nil
	}
	changed.Metadata.ResourceVersion = "" // the operator may have written a status since the list
	_, err := store.Update(ctx, changed)
	return err
}

// earlierConfig keeps tiering on. The operator refuses to turn it off, and with it the whole change.
func earlierConfig(saved, present *meta.KafkaTopic) map[string]any {
	const key = "remote.storage.enable"
	values, err := saved.ConfigOverrides()
	if err != nil || !strings.EqualFold(present.Status.Config[key], "true") || strings.EqualFold(values[key], "true") {
		return saved.Spec.Config
	}
	tiered := map[string]any{}
	for name, value := range values {
		tiered[name] = value
	}
	tiered[key] = "true"
	return tiered
}
