package observer

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"kaas/broker/served"
	"kaas/cluster/trash"
	"kaas/internal/limits"
	"kaas/meta"
)

// unclaimedData are the partitions that the start found in the log directories, and that no resource
// has claimed since. They are not served, not cleaned, and not given to a topic that a request creates.
// It is immutable.
type unclaimedData struct {
	// partitions has the partition count of each topic.
	partitions map[string]int32
	// ids has the topic ids, in a cluster.
	ids map[string]meta.UUID
	// resourcesMissing is set if the start could serve no topic at all. The cause is then more likely
	// a missing volume or a wrong directory than a deletion.
	resourcesMissing bool
}

func (u *unclaimedData) count() (sum int) {
	for _, partitions := range u.partitions {
		sum += int(partitions)
	}
	return sum
}

// noteClaims takes the topics of a view out of the unclaimed data.
func (o *Observer) noteClaims(view *served.View) {
	before := o.unclaimed.Load()
	if len(before.partitions) == 0 {
		return
	}
	after := *before
	after.partitions = maps.Clone(before.partitions)
	maps.DeleteFunc(after.partitions, func(name string, _ int32) bool { return view.Topic(name) != nil })
	o.resourcesAreBack = o.resourcesAreBack || len(after.partitions) < len(before.partitions)
	o.unclaimed.Store(&after)
}

// Unclaimed says why the broker is not ready although it has data, or returns "".
func (o *Observer) Unclaimed() string {
	u := o.mode.currentUnclaimed()
	if !u.resourcesMissing || len(u.partitions) == 0 {
		return ""
	}
	return o.mode.whyUnclaimed(u)
}

// CheckCreation refuses to create a topic over data that no resource claims. The request does not know
// the configuration of that data, and its own retention could delete it.
//
// Automatic creation is also refused while the resources are missing, and for a name whose data is in
// the trash or set aside. A running producer would otherwise take the name before the manifest is back.
func (o *Observer) CheckCreation(name string, automatic bool) error {
	if o.mode.currentUnclaimed().partitions[name] > 0 {
		return o.mode.errUnclaimed(name)
	}
	if err := trash.CheckCreation(o.mode.trashItemsNamed(name), name, automatic); err != nil || !automatic {
		return err
	}
	if why := o.Unclaimed(); why != "" {
		return errors.New(why)
	}
	if meta.IsInternalTopicName(name) {
		return nil
	}
	return o.mode.checkSetAside(name)
}

// CreateInternalResources gives each internal topic that is not served a resource, with the partition
// count of its data if it has any. It does not wait until the topics are served. __share_group_state
// without data is left to its first use, since many clusters have no share group.
func (o *Observer) CreateInternalResources(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, limits.TrashCoordinatorWait)
	defer cancel()
	for _, name := range []string{meta.ConsumerOffsetsTopic, meta.TransactionStateTopic, meta.ShareGroupStateTopic} {
		partitions := o.mode.currentUnclaimed().partitions[name]
		if o.Catalog.Topic(name) != nil || name == meta.ShareGroupStateTopic && partitions == 0 {
			continue
		}
		_, err := o.Resources.Create(ctx, o.InternalResource(name, partitions))
		if err != nil && !errors.Is(err, meta.ErrAlreadyExists) {
			return fmt.Errorf("topic %s: %w", name, err)
		}
	}
	return nil
}
