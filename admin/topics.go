package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/codec"
	"kaas/internal/clock"
	"kaas/meta"
	"kaas/meta/capacity"
	"kaas/meta/config"
)

const (
	// adminRefusalPollMs is the first wait before a request that sees no effect
	// looks whether its resource was refused; it doubles up to
	// adminRefusalPollMaxMs.
	adminRefusalPollMs    = 50
	adminRefusalPollMaxMs = 1_000
)

// topicResource returns the resource of a topic that this broker serves or that
// is about to be: by the name that the topic would have, else by search, since a
// manifest may call its resource otherwise.
func (a *Admin) topicResource(ctx context.Context, name string) (*meta.KafkaTopic, error) {
	object, err := a.Resources.Get(ctx, meta.KindTopic, meta.TopicResourceName(name))
	if err == nil {
		if topic, ok := object.(*meta.KafkaTopic); ok && standsFor(topic, name) {
			return topic, nil
		}
	} else if !errors.Is(err, meta.ErrNotFound) {
		return nil, err
	}
	objects, _, err := a.Resources.List(ctx, meta.KindTopic)
	if err != nil {
		return nil, err
	}
	for _, object := range objects {
		if topic, ok := object.(*meta.KafkaTopic); ok && standsFor(topic, name) {
			if a.RemoteStore { // its lists come from a cache
				return asResource[*meta.KafkaTopic](a.Resources.Get(ctx, meta.KindTopic, topic.Metadata.Name))
			}
			return topic, nil
		}
	}
	return nil, fmt.Errorf("topic %s: %w", name, meta.ErrNotFound)
}

// standsFor says whether the resource is the one in force for the Kafka topic.
func standsFor(topic *meta.KafkaTopic, name string) bool {
	inForce, ok := topic.InForce()
	return ok && inForce.Name == name
}

// takenNames finds names that collide (meta.TopicNamesCollide) with topics that are
// served or that the same request makes.
type takenNames struct {
	image  *meta.Image
	folded map[string]string // the names of the request, by foldTopicName
}

func foldTopicName(name string) string { return strings.ReplaceAll(name, ".", "_") }

// take notes a topic that the request makes.
func (n *takenNames) take(name string) { n.folded[foldTopicName(name)] = name }

// collision returns another topic that name collides with, or "".
func (n *takenNames) collision(name string) string {
	if topic := n.image.CollidingTopic(name); topic != nil {
		return topic.Name
	}
	if other := n.folded[foldTopicName(name)]; other != name {
		return other
	}
	return ""
}

// newTopicResource is the resource of a topic with all its counts decided.
func (a *Admin) newTopicResource(name string, partitions int32, overrides map[string]string) *meta.KafkaTopic {
	topic := meta.NewKafkaTopic(name)
	topic.Spec.Partitions = &partitions
	if len(overrides) > 0 {
		topic.Spec.Config = make(map[string]any, len(overrides))
		for key, value := range overrides {
			topic.Spec.Config[key] = resourceValue(key, value)
		}
	}
	if meta.IsInternalTopicName(name) {
		topic.Metadata.Labels = map[string]string{meta.InternalLabel: "true"}
	}
	if a.Config.AdminArgoCDEnabled && !a.RemoteStore { // that store does it, since it chooses the name
		group, _, _ := strings.Cut(meta.APIVersion, "/")
		topic.Metadata.Annotations = a.Config.ArgoCDAnnotations(group, string(meta.KindTopic), a.Config.AdminArgoCDNamespace, topic.Metadata.Name)
	}
	return topic
}

// resourceValue is a topic's config value as it stands in a manifest.
func resourceValue(key, text string) any { return typedValue(config.TopicKey(key), text) }

// createTopic makes the resource. A topic that exists is meta.ErrAlreadyExists.
func (a *Admin) createTopic(ctx context.Context, topic *meta.KafkaTopic) (*meta.KafkaTopic, error) {
	demand := capacity.OfTopic(topic, *topic.Spec.Partitions)
	return withMemory[*meta.KafkaTopic](a, demand, capacity.Ordinary, func() (meta.Object, error) {
		return a.Resources.Create(ctx, topic)
	})
}

// refusalOf tells whether the reconciler has refused the resource as it was
// written with this generation. "" means: not (yet).
func (a *Admin) refusalOf(ctx context.Context, name string, generation int64) (reason, message string) {
	object, err := a.Resources.Get(ctx, meta.KindTopic, name)
	if err != nil {
		return "", ""
	}
	return refusalIn(object, generation)
}

func refusalIn(object meta.Object, generation int64) (reason, message string) {
	topic, ok := object.(*meta.KafkaTopic)
	if !ok || topic.Status.ObservedGeneration < generation {
		return "", ""
	}
	condition := meta.FindCondition(topic.Status.Conditions, meta.ConditionReady)
	if condition == nil || condition.Status != "False" {
		return "", ""
	}
	return condition.Reason, condition.Message
}

// refusalCodes maps the reconciler's reasons to the protocol's errors.
var refusalCodes = map[string]*kerr.Error{
	"InvalidConfig":         kerr.InvalidConfig,
	"InvalidTopicName":      kerr.InvalidTopicException,
	"TopicNameCollision":    kerr.InvalidTopicException,
	"TopicNameConflict":     kerr.TopicAlreadyExists,
	"InvalidPartitionCount": kerr.InvalidPartitions,
	"UnresolvedField":       kerr.InvalidRequest,
	"TooManyPartitions":     kerr.InvalidPartitions,
}

func refusalFailure(reason, message string) *failure {
	code := refusalCodes[reason]
	if code == nil {
		code = kerr.UnknownServerError
	}
	return &failure{code, message}
}

// pendingTopic is a created resource whose topic the image does not show yet.
type pendingTopic struct {
	name     string
	resource *meta.KafkaTopic
	failure  *failure // set when the reconciler refused it
}

func (p *pendingTopic) servedIn(image *meta.Image) *meta.Topic {
	topic := image.Topic(p.name)
	if topic == nil || int32(len(topic.Partitions)) < *p.resource.Spec.Partitions {
		return nil
	}
	return topic
}

// awaitTopics waits until the image shows all topics. One that the reconciler
// refused gets its failure, and its resource is removed again: nothing is left
// half-made. When the time is over the rest holds the connection.
func (a *Admin) awaitTopics(ctx context.Context, r *codec.Request, pending []*pendingTopic) {
	poll := refusalPoll()
	for {
		open := func(image *meta.Image) bool {
			for _, p := range pending {
				if p.failure == nil && !a.placement().hasLeaders(p.servedIn(image), 0) {
					return true
				}
			}
			return false
		}
		slice, cancel := context.WithTimeout(ctx, poll.Next())
		done := a.await(slice, func(image *meta.Image) bool { return !open(image) })
		cancel()
		if done {
			return
		}
		if ctx.Err() != nil {
			break
		}
		a.callStore(func() { a.removeRefused(ctx, pending) })
	}
	var changes []storedChange
	for _, p := range pending {
		if p.failure == nil {
			written := &p.resource.Metadata
			served := func(image *meta.Image) bool { return a.placement().hasLeaders(p.servedIn(image), 0) }
			changes = append(changes, a.topicChange(written.Name, written.Generation, served))
		}
	}
	a.holdConnection(r, changes...)
}

// refusalPoll spaces the checks whether the reconciler has refused a change.
func refusalPoll() clock.Backoff {
	return clock.Backoff{
		First: adminRefusalPollMs * time.Millisecond,
		Max:   adminRefusalPollMaxMs * time.Millisecond,
	}
}

// removeRefused gives the topics that the reconciler refused their failure and deletes their resources.
func (a *Admin) removeRefused(ctx context.Context, pending []*pendingTopic) {
	image := a.Images.Load()
	waiting := slices.DeleteFunc(slices.Clone(pending), func(p *pendingTopic) bool { return p.failure != nil || p.servedIn(image) != nil })
	refusalOf := a.refusalFinder(ctx, len(waiting))
	for _, p := range waiting {
		metadata := &p.resource.Metadata
		if reason, message := refusalOf(metadata.Name, metadata.Generation); reason != "" {
			p.failure = refusalFailure(reason, message)
			if err := a.Resources.Delete(ctx, meta.KindTopic, metadata.Name, metadata.UID); err != nil {
				a.Logger.Warn("cannot remove the resource of a rejected topic", "topic", p.name, "error", err)
			}
		}
	}
}

// topicCreator implements meta.TopicCreator over the resource store.
type topicCreator struct{ admin *Admin }

// TopicCreator makes topics for the broker's own needs.
func (a *Admin) TopicCreator() meta.TopicCreator { return topicCreator{a} }

// EnsureTopic implements meta.TopicCreator.
func (c topicCreator) EnsureTopic(ctx context.Context, name string, partitions int32, overrides map[string]string) error {
	a := c.admin
	if a.Images.Load().Topic(name) != nil {
		return nil
	}
	if err := meta.ValidateTopicName(name); err != nil {
		return fmt.Errorf("%w: %w", err, meta.ErrInvalid)
	}
	if err := a.CheckCreation(name, true); err != nil {
		return err
	}
	if other := a.Images.Load().CollidingTopic(name); other != nil {
		return fmt.Errorf("topic '%s' collides with existing topic: %s: %w", name, other.Name, meta.ErrInvalid)
	}
	if err := config.CheckTopic(a.Config, name, nil, overrides); err != nil {
		return fmt.Errorf("topic %s: %w: %w", name, err, meta.ErrInvalid)
	}
	if partitions == -1 {
		partitions = a.Config.NumPartitions
	}
	topic := a.newTopicResource(name, partitions, overrides)
	if !meta.IsInternalTopicName(name) && !a.keepsSchemas(name) { // without its own topics the broker does not work
		if denied := a.vetCreation(nil, false, topic, a.Config.DefaultReplicationFactor); denied != nil {
			return fmt.Errorf("topic %s: %w: %w", name, denied, meta.ErrInvalid)
		}
	}
	created, err := a.createTopic(ctx, topic)
	if err != nil && !errors.Is(err, meta.ErrAlreadyExists) {
		return err
	}
	if created == nil {
		created = topic // somebody else makes it; any partition count will do
	}
	poll := refusalPoll()
	for {
		slice, cancel := context.WithTimeout(ctx, poll.Next())
		err := a.Images.Await(slice, func(image *meta.Image) bool { return a.placement().hasLeaders(image.Topic(name), 0) })
		cancel()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("topic %s is not served yet: %w", name, ctx.Err())
		}
		if reason, message := a.refusalOf(ctx, created.Metadata.Name, created.Metadata.Generation); reason != "" {
			if created.Metadata.UID != "" { // ours: nothing is left half-made
				if err := a.Resources.Delete(ctx, meta.KindTopic, created.Metadata.Name, created.Metadata.UID); err != nil {
					a.Logger.Warn("cannot remove the resource of a rejected topic", "topic", name, "error", err)
				}
			}
			return fmt.Errorf("topic %s is refused (%s): %s: %w", name, reason, message, meta.ErrInvalid)
		}
	}
}
