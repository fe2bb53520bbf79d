package broker

import (
	"context"
	"errors"
	"maps"

	"kaas/broker/leftover"
	"kaas/internal/base/cowmap"
	"kaas/internal/base/limits"
	"kaas/internal/service/trash"
	"kaas/logstore"
	"kaas/meta"
)

// unclaimedData are the partitions that the start found in the log directories and that no resource has claimed
// since. They are not served, not cleaned, and not given to a topic that a request creates. Immutable.
type unclaimedData struct {
	partitions map[string]int32 // by topic
	// ids are the topic ids in cluster mode.
	ids map[string]meta.UUID
	// resourcesMissing is set when the start could serve no topic at all. The cause is then more likely a
	// missing volume or a wrong directory than a deletion.
	resourcesMissing bool
}

// afterFirstList sets aside the data that has no resource, and notes what stays unclaimed.
func (o *standalone) afterFirstList(ctx context.Context, objects []meta.Object) {
	b := o.broker
	inTrash := func(p *logstore.Partition) bool { return o.bin.Get(p.TopicID()) != nil }
	before := map[*logstore.Partition]int64{}
	for _, p := range b.Store.All() {
		before[p] = p.SizeBytes()
	}
	leftover.SetAsideExcept(b.Store, b.Resources, objects, o.log, func(p *logstore.Partition) bool {
		return inTrash(p) || meta.IsInternalTopicName(p.Topic()) && b.topic(p.Topic()) == nil
	})
	o.listSetAside(before)
	found := &unclaimedData{partitions: map[string]int32{}, resourcesMissing: len(b.view.Load().sortedTopics()) == 0}
	for _, p := range b.Store.All() {
		if b.topic(p.Topic()) == nil && !inTrash(p) {
			found.partitions[p.Topic()] = p.ID() + 1 // All is sorted
		}
	}
	o.unclaimed.Store(found)
	if !found.resourcesMissing {
		o.claimInternalTopics(ctx)
	}
}

// listSetAside gives the topics that the start has set aside entries in the trash, so that they can be restored
// without their status. before has the sizes of the partitions that were open.
func (o *standalone) listSetAside(before map[*logstore.Partition]int64) {
	type topic struct {
		name       string
		partitions int32
		sizeBytes  int64
	}
	topics := map[meta.UUID]topic{}
	for p, sizeBytes := range before {
		if id := meta.UUID(p.TopicID()); !id.IsZero() && o.broker.Store.Get(p.Topic(), p.ID()) != p && o.broker.topicByID(id) == nil {
			topics[id] = topic{p.Topic(), max(topics[id].partitions, p.ID()+1), topics[id].sizeBytes + sizeBytes}
		}
	}
	for id, t := range topics {
		o.warn("a trash entry cannot be written", o.bin.Put(trash.NewSetAsideEntry(t.name, id, t.partitions, o.broker.Clock(), t.sizeBytes)))
	}
}

// noteClaims takes the topics that are served out of the unclaimed data.
func (o *observer) noteClaims(topics *cowmap.Map[string, topicState]) {
	before := o.unclaimed.Load()
	if len(before.partitions) == 0 {
		return
	}
	after := &unclaimedData{maps.Clone(before.partitions), before.ids, before.resourcesMissing}
	maps.DeleteFunc(after.partitions, func(name string, _ int32) bool { return topics.Get(name) != nil })
	o.resourcesAreBack = o.resourcesAreBack || len(after.partitions) < len(before.partitions)
	o.unclaimed.Store(after)
}

// claimInternalTopics writes the resources of internal topics whose data has none. Their manifests are kept out
// of git, so a fresh clone lacks them, and new empty topics would lose every committed offset. The broker knows
// their configuration. The caller has seen other topic resources, so the directory is not an empty mount point.
func (o *standalone) claimInternalTopics(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, limits.TrashCoordinatorWait)
	defer cancel()
	o.resourcesAreBack = false
	for name, partitions := range o.unclaimed.Load().partitions {
		if !meta.IsInternalTopicName(name) {
			continue
		}
		_, err := o.broker.Resources.Create(ctx, o.broker.firstUse.InternalResource(name, partitions))
		switch {
		case err == nil:
			o.log.Warn("an internal topic had data and no resource; its resource is written again", "topic", name, "partitions", partitions)
		case !errors.Is(err, meta.ErrAlreadyExists):
			o.log.Error("the resource of an internal topic cannot be written; trying again", "topic", name, "error", err)
			o.resourcesAreBack = true
		}
	}
}

// Unclaimed says why the broker is not ready although it has data, or returns "".
func (b *Broker) Unclaimed() string {
	u := b.observer.mode.currentUnclaimed()
	if !u.resourcesMissing || len(u.partitions) == 0 {
		return ""
	}
	return b.observer.mode.whyUnclaimed(u)
}

func (u *unclaimedData) count() (sum int) {
	for _, partitions := range u.partitions {
		sum += int(partitions)
	}
	return sum
}

// CheckCreation refuses to create a topic over data that no resource claims. The request does not know the
// configuration of that data, and its own retention could delete it.
//
// Automatic creation is also refused while the resources are missing, and for a name whose data is in the trash
// or set aside: a running producer would otherwise take the name before the manifest is back.
func (b *Broker) CheckCreation(name string, automatic bool) error {
	mode := b.observer.mode
	if mode.currentUnclaimed().partitions[name] > 0 {
		return mode.errUnclaimed(name)
	}
	if err := trash.CheckCreation(mode.trashItems(), name, automatic); err != nil || !automatic {
		return err
	}
	if why := b.Unclaimed(); why != "" {
		return errors.New(why)
	}
	if meta.IsInternalTopicName(name) {
		return nil
	}
	return mode.checkSetAside(name)
}
