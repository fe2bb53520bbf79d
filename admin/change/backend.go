package change

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/kube"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/config"
)

// Backend is where resources are kept: Files, Kubernetes or Dev.
type Backend interface {
	// Writable returns meta.ErrDevMode if no resource is kept.
	Writable() error
	// InKubernetes reports whether the resources are those of a cluster. Its brokers may not read
	// Secrets, and see resources of other namespaces under NAMESPACE/NAME.
	InKubernetes() bool
	// Namespace is that of a cluster, or "".
	Namespace() string
	// Transient reports whether err is a passing failure, after which a client may try again.
	Transient(err error) bool
	// HowToCreate says how a person adds a manifest, as the end of a sentence. It may be "".
	HowToCreate() string
	// AskForID makes a new resource stand for the topic of this status, which has at least an id.
	AskForID(topic *meta.KafkaTopic, status meta.KafkaTopicStatus)

	storage() Storage
	// storeTimeout bounds the store calls of a request with this timeout. 0 is no bound.
	storeTimeout(timeoutMs int32) time.Duration
	run(pool Pool, calls func())
	afterConflict(attempts int) (pause time.Duration, again bool)
	// markTopic adds the annotations of a topic that a request creates.
	markTopic(broker *config.Broker, topic *meta.KafkaTopic)
	// find returns the resource of an edit, or nil.
	find(a *attempt, e *Edit) (meta.Object, error)
	// admit is the last check of an edit that would be stored, also in a dry run.
	admit(c *call, e *Edit) error
	// write stores edits that do not depend on each other.
	write(c *call, edits []*Edit)
}

// Storage is what Files and Kubernetes share.
type Storage struct {
	Store meta.ResourceStore
	// Trash is where pruned topics come back from. It may be nil.
	Trash Trash
	// CheckWrite returns why the store would not write a manifest, for dry runs. It may be nil.
	CheckWrite func(meta.Object) error
}

// Writable implements Backend.
func (Storage) Writable() error { return nil }

func (s Storage) storage() Storage { return s }

func (s Storage) admit(c *call, e *Edit) error {
	if s.CheckWrite == nil || c.Source != rules.Apply {
		return nil
	}
	if err := s.CheckWrite(e.Object()); err != nil {
		return invalidError{err}
	}
	return nil
}

// invalidError is a meta.ErrInvalid that has only the text of its cause.
type invalidError struct{ error }

func (invalidError) Is(target error) bool { return target == meta.ErrInvalid }

// FileRetries is how often an edit of a file is repeated after somebody else has changed it.
const FileRetries = 10

// Files is the Backend of a standalone broker. Its writes are not bounded.
type Files struct {
	Storage
	// Dir is the directory of the files, for messages.
	Dir string
	// Configs, if set, finds configuration resources by name. Otherwise a request lists them.
	Configs meta.ConfigFinder
}

// InKubernetes implements Backend.
func (Files) InKubernetes() bool { return false }

// Namespace implements Backend.
func (Files) Namespace() string { return "" }

// Transient implements Backend.
func (Files) Transient(error) bool { return false }

// HowToCreate implements Backend.
func (f Files) HowToCreate() string {
	if f.Dir == "" {
		return ""
	}
	return ", for example as a file below " + f.Dir
}

// AskForID implements Backend. A status without a topicName is not served until the reconciler has
// put the spec in force.
func (Files) AskForID(topic *meta.KafkaTopic, status meta.KafkaTopicStatus) { topic.Status = status }

func (Files) storeTimeout(int32) time.Duration { return 0 }

func (Files) run(_ Pool, calls func()) { calls() }

func (Files) afterConflict(attempts int) (time.Duration, bool) { return 0, attempts <= FileRetries }

func (Files) markTopic(broker *config.Broker, topic *meta.KafkaTopic) {
	if broker.AdminArgoCDEnabled {
		group, _, _ := strings.Cut(meta.APIVersion, "/")
		topic.Metadata.Annotations = broker.ArgoCDAnnotations(group, string(meta.KindTopic), broker.AdminArgoCDNamespace, topic.Metadata.Name)
	}
}

func (f Files) find(a *attempt, e *Edit) (meta.Object, error) {
	_, named := meta.NewObject(e.Kind).(*meta.KafkaConfig)
	if f.Configs == nil || e.Lookup != ByKafkaName || !named {
		return a.find(e)
	}
	resource, count := f.Configs.ConfigFor(e.Kind, e.Name)
	a.counts[e.Kind] = count
	if resource == nil {
		return nil, nil
	}
	return resource, nil
}

// write gives a new user without ACLs, and a quota, the status that the reconciler would, which
// saves a second write of the file. The reconciler still judges both, and corrects the status if a
// Secret has the user's name, or another resource has taken the entity meanwhile.
func (Files) write(c *call, edits []*Edit) {
	withStatus := map[*Edit]bool{}
	for _, e := range edits {
		if c.Source != rules.Request || e.After == nil {
			continue
		}
		generation, now := e.After.Meta().Generation+1, time.Now()
		if user := rules.As[*meta.KafkaUser](e.After); user != nil && e.Before == nil && user.Spec.Authorization == "" {
			user.Status.ObservedGeneration = generation
			user.Status.Conditions = meta.StampConditions(now, generation, nil, meta.Reconciled())
		} else if e.Kind == meta.KindQuota {
			status := e.After.(*meta.KafkaConfig).ConfigStatus()
			*status = meta.AcceptedConfigStatus(e.Accepted.Config).Stamped(now, generation, status.Conditions)
			withStatus[e] = true
		}
	}
	c.writeBatch(edits, func(e *Edit) (meta.Object, error) {
		if withStatus[e] {
			return c.store().UpdateWithStatus(c.stores, e.After)
		}
		return c.update(e)
	})
}

const (
	// storeMinWait is the least time that a request gives the API server, however short its timeout is.
	storeMinWait = 900 * time.Millisecond
	// storeParkAfter is how long a call of the API server may keep a worker. So an API server that
	// hangs does not hold up the requests that only read.
	storeParkAfter = 50 * time.Millisecond
	// conflictBackoff is the step by which the random pause between conflicting writes grows.
	conflictBackoff = 10 * time.Millisecond
)

// Kubernetes is the Backend of a cluster. Its lists come from a cache, and only the operator writes
// a status.
type Kubernetes struct {
	Storage
	// OwnNamespace is that of the brokers.
	OwnNamespace string
}

// InKubernetes implements Backend.
func (Kubernetes) InKubernetes() bool { return true }

// Namespace implements Backend.
func (k Kubernetes) Namespace() string { return k.OwnNamespace }

// Transient implements Backend.
func (Kubernetes) Transient(err error) bool {
	return !errors.Is(err, meta.ErrForbidden) && (errors.Is(err, meta.ErrUnavailable) || errors.Is(err, meta.ErrConflict))
}

// HowToCreate implements Backend.
func (Kubernetes) HowToCreate() string {
	return ", for example with kubectl apply in the broker's namespace"
}

// AskForID implements Backend.
func (Kubernetes) AskForID(topic *meta.KafkaTopic, status meta.KafkaTopicStatus) {
	if topic.Metadata.Annotations == nil {
		topic.Metadata.Annotations = map[string]string{}
	}
	topic.Metadata.Annotations[meta.TopicIDAnnotation] = status.TopicID.String()
}

// storeTimeout leaves a tenth of the timeout for the response. A request with a timeout of 0 does
// not wait for the effect, but it is still carried out.
func (Kubernetes) storeTimeout(timeoutMs int32) time.Duration {
	if timeoutMs <= 0 {
		return limits.AdminStoreWait
	}
	timeout := clock.FromMillis(min(timeoutMs, limits.AdminMaxWaitMs))
	return max(timeout-timeout/10, storeMinWait)
}

func (Kubernetes) run(pool Pool, calls func()) { pool.ParkIfSlow(storeParkAfter, calls) }

// afterConflict allows more attempts than for files, because the window for conflicts is wider.
func (Kubernetes) afterConflict(attempts int) (time.Duration, bool) {
	pause := rand.N(time.Duration(min(attempts, FileRetries)) * conflictBackoff)
	return pause, attempts <= limits.AdminRemoteConflictRetries
}

// markTopic leaves the annotations to the store, which chooses the name.
func (Kubernetes) markTopic(*config.Broker, *meta.KafkaTopic) {}

func (Kubernetes) find(a *attempt, e *Edit) (meta.Object, error) { return a.find(e) }

// admit asks delete.topic.policy about a prune as each broker will, without a principal.
func (k Kubernetes) admit(c *call, e *Edit) error {
	if c.Source == rules.Apply && e.AddedPartitions < 0 {
		if err := VetRemoval(c.Config, &c.Policies, e.Before.(*meta.KafkaTopic)); err != nil {
			return &meta.DeniedError{Message: fmt.Sprint("the topic would stay without its resource: ", err)}
		}
	}
	return k.Storage.admit(c, e)
}

func (Kubernetes) write(c *call, edits []*Edit) { c.writeBatch(edits, c.update) }

// Dev is the Backend of dev mode. Its topics are in the broker's memory, and it has no other
// resources. It creates only the topics that auto-creation would, and deletes any.
type Dev struct {
	Files
	// DropTopic is broker.Broker.DropTopic.
	DropTopic func(ctx context.Context, name string) error
}

// Writable implements Backend.
func (Dev) Writable() error { return meta.ErrDevMode }

func (Dev) storage() Storage { return Storage{Store: kube.DevStore{}} }

func (Dev) find(a *attempt, e *Edit) (meta.Object, error) {
	if e.Kind != meta.KindTopic {
		return nil, meta.ErrDevMode
	}
	return a.servedTopic(e.Name), nil
}

func (Dev) admit(c *call, e *Edit) error {
	if e.After == nil || e.Before == nil && c.automatic() {
		return nil
	}
	return meta.ErrDevMode
}

func (d Dev) write(c *call, edits []*Edit) {
	for _, e := range edits {
		if e.After == nil {
			c.noteWrite(e, nil, d.DropTopic(c.stores, e.Name))
			continue
		}
		creator := ClientOf(c.request).AutoCreator()
		c.noteWrite(e, e.After, creator.EnsureTopic(c.Wait, e.Name, e.Partitions, e.Accepted.Config))
	}
}
