package kube

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"path"
	"slices"
	"time"

	"kaas/internal/limits"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/watch"
)

// Reconciler makes the status of topics follow their spec. It knows the store
// only through the port, so standalone and cluster mode share it.
//
// All state belongs to one goroutine: the one that calls StartReconciler until
// the first pass is done, then the reconciler's own.
type Reconciler struct {
	options   ReconcilerOptions
	logger    *slog.Logger
	loop      *watch.Loop
	retryTask *watch.Task
	shareTask *watch.Task

	topics      map[string]*meta.KafkaTopic // by resource name
	byName      map[string][]string         // Kafka name → resource names that claim it
	byFolded    map[string][]string         // FoldName of the Kafka name → the same
	byID        map[meta.UUID][]string      // topic id → resource names that hold it
	partitions  int64                       // sum of PartitionCount over topics
	servedBytes int64                       // sum of servedBytes over topics
	// refusedAtBytes is the least BrokerShareBytes at which a crowded topic was refused, or 0.
	refusedAtBytes int64
	// crowded holds Kafka names that were refused because there are too many
	// partitions: a deletion makes room for them.
	crowded map[string]bool
	// retry holds Kafka names whose status could not be written.
	retry map[string]bool
	// pending are decided and not stored yet; empty between two events.
	pending []statusWrite
	// admitted holds resources that are being created with a status from Admit; they
	// are among topics although the watch has not shown them yet.
	admitted  map[string]bool
	firstPass bool
}

// statusWrite is a status that name's resource gets: topic as it was, next as it
// will be.
type statusWrite struct {
	name        string
	topic, next *meta.KafkaTopic
}

// StartReconciler returns after the first full pass: from then on every topic
// that is to be served has its id in status.
func StartReconciler(ctx context.Context, o ReconcilerOptions) (*Reconciler, error) {
	r := &Reconciler{options: o, logger: o.Logger, retry: make(map[string]bool), firstPass: true}
	r.loop = watch.New(watch.Options{
		Store: o.Store, Kinds: []meta.Kind{meta.KindTopic}, Logger: o.Logger,
		Sync: r.sync, Apply: r.apply, MaxBatch: limits.ResourceBatch, BeforeWait: r.scheduleRetry,
		MinBackoff: limits.ReconcileRetry,
	})
	r.retryTask = r.loop.NewTask(r.tryAgain)
	r.shareTask = r.loop.NewTask(r.pollBrokerShare)
	o.Capacity.OnRelease(r.loop.NewTask(r.retryCrowded).Trigger)
	if err := r.loop.Start(ctx); err != nil {
		return nil, fmt.Errorf("reconciler: %w", err)
	}
	o.Store.SetTopicAdmitter(r)
	return r, nil
}

// Close stops the reconciler and waits for it.
func (r *Reconciler) Close() {
	r.options.Store.SetTopicAdmitter(nil)
	r.loop.Stop()
}

// sync rebuilds the state from a complete list and reconciles all topics.
func (r *Reconciler) sync(ctx context.Context, objects []meta.Object) {
	r.topics = make(map[string]*meta.KafkaTopic)
	r.byName = make(map[string][]string)
	r.byFolded = make(map[string][]string)
	r.partitions, r.servedBytes = 0, 0
	r.crowded = make(map[string]bool)
	r.admitted = make(map[string]bool)
	r.byID = make(map[meta.UUID][]string)
	for _, object := range objects {
		r.note(meta.Event{Type: meta.Added, Object: object})
	}
	r.reconcileNames(ctx, slices.Sorted(maps.Keys(r.byName)))
	r.firstPass = false
}

// reconcileNames brings the status of all that claim these Kafka names up to date,
// with as few writes of the store as that takes.
func (r *Reconciler) reconcileNames(ctx context.Context, names []string) {
	for _, name := range names {
		if r.reconcileName(name); len(r.pending) >= limits.ResourceBatch {
			r.flush(ctx)
		}
	}
	r.flush(ctx)
}

// apply reconciles each name that a batch of events touches once.
func (r *Reconciler) apply(ctx context.Context, events iter.Seq[meta.Event]) {
	var names []string
	deleted := false
	for event := range events {
		if topic, ok := event.Object.(*meta.KafkaTopic); ok && event.Type == meta.Deleted {
			deleted = true
			r.logger.Info("the resource of a topic was deleted", "topic", topic.ClaimedName(), "topicId", topic.Status.TopicID.String(), "resource", topic.Metadata.Name)
		}
		names = append(names, r.note(event)...)
	}
	if deleted {
		names = slices.AppendSeq(names, maps.Keys(r.crowded))
	}
	slices.Sort(names)
	r.reconcileNames(ctx, slices.Compact(names))
}

// scheduleRetry starts a timer only while a write waits for it, so an idle reconciler never wakes.
func (r *Reconciler) scheduleRetry(context.Context) {
	if len(r.retry) > 0 {
		r.retryTask.Schedule(limits.ReconcileRetry)
	}
	if r.refusedAtBytes > 0 {
		r.shareTask.Schedule(brokerSharePoll)
	}
}

func (r *Reconciler) tryAgain(ctx context.Context) {
	names := slices.Sorted(maps.Keys(r.retry))
	r.retry = make(map[string]bool) // refilled by what fails again
	r.reconcileNames(ctx, names)
}

func (r *Reconciler) retryCrowded(ctx context.Context) {
	r.reconcileNames(ctx, slices.Sorted(maps.Keys(r.crowded)))
}

// note takes an event into the state and returns the Kafka names that it touches.
func (r *Reconciler) note(event meta.Event) []string {
	topic, ok := event.Object.(*meta.KafkaTopic)
	if !ok {
		return nil
	}
	var touched []string
	if old := r.topics[topic.Metadata.Name]; old != nil {
		touched = append(touched, r.remove(old)...)
	}
	if r.admitted[topic.Metadata.Name] {
		delete(r.admitted, topic.Metadata.Name)
		r.report(topic.ClaimedName(), topic, &meta.KafkaTopicStatus{}, &topic.Status)
	}
	if event.Type != meta.Deleted {
		touched = append(touched, r.insert(topic)...)
	}
	slices.Sort(touched)
	return slices.Compact(touched)
}

func (r *Reconciler) insert(topic *meta.KafkaTopic) []string {
	resource, name, id := topic.Metadata.Name, topic.ClaimedName(), topic.Status.TopicID
	r.topics[resource] = topic
	r.servedBytes += servedBytes(topic)
	r.partitions += int64(topic.Status.PartitionCount)
	r.byName[name] = append(r.byName[name], resource)
	r.byFolded[rules.FoldName(name)] = append(r.byFolded[rules.FoldName(name)], resource)
	touched := []string{name}
	if !id.IsZero() {
		r.byID[id] = append(r.byID[id], resource)
		touched = append(touched, r.namesOf(r.byID[id])...)
	}
	return touched
}

// remove also returns the names that may have waited for the one that goes.
func (r *Reconciler) remove(topic *meta.KafkaTopic) []string {
	resource, name, id := topic.Metadata.Name, topic.ClaimedName(), topic.Status.TopicID
	delete(r.topics, resource)
	r.servedBytes -= servedBytes(topic)
	r.partitions -= int64(topic.Status.PartitionCount)
	touched := []string{name}
	dropFrom(r.byName, name, resource)
	touched = append(touched, r.namesOf(dropFrom(r.byFolded, rules.FoldName(name), resource))...)
	if !id.IsZero() {
		touched = append(touched, r.namesOf(dropFrom(r.byID, id, resource))...)
	}
	return touched
}

// dropFrom takes a resource out of an index and returns who is left there.
func dropFrom[K comparable](index map[K][]string, key K, resource string) []string {
	rest := slices.DeleteFunc(index[key], func(other string) bool { return other == resource })
	if len(rest) == 0 {
		delete(index, key)
		return nil
	}
	index[key] = rest
	return rest
}

func (r *Reconciler) namesOf(resources []string) []string {
	var names []string
	for _, resource := range resources {
		if topic := r.topics[resource]; topic != nil {
			names = append(names, topic.ClaimedName())
		}
	}
	return names
}

// reconcileName decides which resource has a Kafka name and brings the status of
// all that claim it up to date.
func (r *Reconciler) reconcileName(name string) {
	claims := slices.Clone(r.byName[name])
	if len(claims) == 0 {
		delete(r.crowded, name)
	}
	topics := make([]*meta.KafkaTopic, len(claims))
	for i, resource := range claims {
		topics[i] = r.topics[resource]
	}
	slices.SortFunc(topics, r.compareClaims)
	for i, topic := range topics {
		var status meta.KafkaTopicStatus
		if i == 0 {
			status = r.desired(topic)
		} else {
			status = r.conflict(topic, topics[0])
		}
		r.write(name, topic, status)
	}
}

// compareClaims orders resources that claim one name: one that holds a topic
// before one that doesn't, so that a forged or copied timestamp never takes a
// topic with data away; then one that the brokers serve; then the older; then by name.
func (r *Reconciler) compareClaims(a, b *meta.KafkaTopic) int {
	holdsA, holdsB := r.holdsTopic(a), r.holdsTopic(b)
	switch {
	case holdsA && !holdsB:
		return -1
	case holdsB && !holdsA:
		return 1
	}
	// Both have an id if one got it while the namespace of the other could not be read.
	servedA, servedB := a.WhyNotServed(a.Status.TopicID) == "", b.WhyNotServed(b.Status.TopicID) == ""
	switch {
	case servedA && !servedB:
		return -1
	case servedB && !servedA:
		return 1
	}
	return meta.CompareAge(a, b)
}

// holdsTopic says whether a resource has a topic id of its own. A file that was
// copied together with its status holds the id of another resource: the oldest
// one keeps it.
func (r *Reconciler) holdsTopic(topic *meta.KafkaTopic) bool {
	if topic.Status.TopicID.IsZero() {
		return false
	}
	for _, resource := range r.byID[topic.Status.TopicID] {
		other := r.topics[resource]
		if other == nil || !competeForID(topic, other) {
			continue
		}
		if meta.CompareAge(other, topic) < 0 {
			return false
		}
	}
	return true
}

// competeForID reports whether only one of two resources may have a topic id. A team can write any id into
// its status or annotation, so different topics of different namespaces take nothing from each other. The
// brokers know whose records have the id, and do not serve the other.
func competeForID(a, b *meta.KafkaTopic) bool {
	sameNamespace := path.Dir(a.Metadata.Name) == path.Dir(b.Metadata.Name) // the store's names are namespace/name
	return a.Metadata.Name != b.Metadata.Name && (sameNamespace || a.ClaimedName() == b.ClaimedName())
}

// write queues a status that changed. The state has it at once, so that what is
// decided next in the same batch (a colliding name, one topic too many) sees it;
// flush takes it back when it can't be stored.
func (r *Reconciler) write(name string, topic *meta.KafkaTopic, status meta.KafkaTopicStatus) {
	r.stamp(topic, &status)
	if condition := meta.FindCondition(status.Conditions, meta.ConditionReady); condition != nil && condition.Reason == rules.ReasonTooManyPartitions {
		r.crowded[name] = true
	} else {
		delete(r.crowded, name)
	}
	if sameStatus(&topic.Status, &status) {
		if r.firstPass {
			r.report(name, topic, &meta.KafkaTopicStatus{TopicID: status.TopicID}, &status)
		}
		return
	}
	next := topic.Copy()
	next.Status = status
	r.pending = append(r.pending, statusWrite{name, topic, next})
	r.note(meta.Event{Type: meta.Modified, Object: next})
}

// flush stores what was queued.
func (r *Reconciler) flush(ctx context.Context) {
	if len(r.pending) == 0 {
		return
	}
	pending := r.pending
	r.pending = nil
	objects := make([]meta.Object, len(pending))
	for i := range pending {
		objects[i] = pending[i].next
	}
	for i, result := range r.options.Store.UpdateStatusAll(ctx, objects) {
		if result.Err != nil {
			r.note(meta.Event{Type: meta.Modified, Object: pending[i].topic})
		}
		r.written(ctx, &pending[i], result)
	}
}

// written takes in what became of a write.
func (r *Reconciler) written(ctx context.Context, w *statusWrite, result meta.WriteResult) {
	name, resource, err := w.name, w.topic.Metadata.Name, result.Err
	switch {
	case err == nil:
		r.report(name, w.topic, &w.topic.Status, &w.next.Status)
		// The event of this very change comes later and changes nothing.
		r.note(meta.Event{Type: meta.Modified, Object: result.Object})
		if claimed := w.next.ClaimedName(); claimed != name {
			r.retry[claimed] = true
		}
	case errors.Is(err, meta.ErrNotFound), errors.Is(err, meta.ErrConflict):
		// Most likely the deletion, or a newer state, is on its way through the watch.
		// If the edit was of a comment only, or the file was put back in time, there is
		// none: try again.
		r.retry[name] = true
	case errors.Is(err, meta.ErrInvalid):
		r.logger.Warn("the store rejected the status of a topic as invalid; not retrying", "resource", resource, "topic", name, "error", err)
	case ctx.Err() == nil:
		r.logger.Warn("cannot write the status of a topic; retrying", "resource", resource, "topic", name, "error", err)
		r.retry[name] = true
	}
}

// report logs what somebody who looks at the broker's log and not at status wants
// to know: topics that begin, specs that are refused, and that they are no more.
func (r *Reconciler) report(name string, topic *meta.KafkaTopic, before, after *meta.KafkaTopicStatus) {
	if before.TopicID.IsZero() && !after.TopicID.IsZero() {
		r.logger.Info("topic created", "topic", name, "topicId", after.TopicID.String(), "partitions", after.PartitionCount, "resource", topic.Metadata.Name)
	}
	meta.LogReady(r.logger, string(meta.KindTopic)+" "+topic.Metadata.Name, before.Conditions, after.Conditions)
}

// stamp says which edit a status speaks of, see meta.StampConditions.
func (r *Reconciler) stamp(topic *meta.KafkaTopic, status *meta.KafkaTopicStatus) {
	status.Conditions = meta.StampConditions(time.Now(), topic.Metadata.Generation, topic.Status.Conditions, status.Conditions)
	status.ObservedGeneration = topic.Metadata.Generation
}
