package change

import (
	"context"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"kaas/auth/quota"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/kube/rules"
	"kaas/meta"
)

// A stored change takes effect when it has come back to this broker through a reconciler and a
// watch. A response waits for that, so that a client reads what it wrote. A change that is only slow
// counts as accepted, and the connection's next request waits for it instead.

const (
	// A wait that sees no effect looks for a refusal after firstRefusalPoll, and then less often.
	firstRefusalPoll = 50 * time.Millisecond
	lastRefusalPoll  = time.Second
)

// NotReadyError is a reconciler's refusal of a stored change.
type NotReadyError struct {
	Kind            meta.Kind
	Reason, Message string
}

func (e *NotReadyError) Error() string { return e.Message }

// briefWait bounds a wait for what usually takes a moment, and may never happen.
func (c *call) briefWait() (context.Context, context.CancelFunc) {
	parent := c.Wait
	if parent == nil {
		parent = c.Pool.Context()
	}
	return context.WithTimeout(parent, limits.AdminConfigWaitMs*time.Millisecond)
}

// await also waits for an edit that changes nothing, because the reconciler may have refused those
// values, or not seen them yet.
func (c *call) await(edits []*Edit) {
	ctx := c.Wait
	if ctx == nil || c.Source == rules.Apply {
		var cancel context.CancelFunc
		ctx, cancel = c.briefWait()
		defer cancel()
	}
	stored := slices.DeleteFunc(slices.Clone(edits), func(e *Edit) bool {
		return e.Err != nil || e.Object() == nil || c.Source == rules.Apply && !e.Written
	})
	if len(stored) == 0 {
		return
	}
	var slow []*Edit
	c.park(func() {
		slow = c.poll(ctx, stored, func(e *Edit) { e.InForce = true }, func(e *Edit, refusal error) {
			if c.Source == rules.Request { // kaas apply reads the status itself
				e.Err = refusal
				c.takeBack(e)
			}
		})
	})
	if c.request != nil && c.Source == rules.Request {
		c.holdConnection(stored, slow)
	}
}

// poll waits until each edit is in force or refused, and returns the others when ctx ends.
func (c *call) poll(ctx context.Context, edits []*Edit, inForce func(*Edit), refused func(*Edit, error)) []*Edit {
	edits = slices.Clone(edits)
	backoff := clock.Backoff{First: firstRefusalPoll, Max: lastRefusalPoll}
	for {
		slice, cancel := context.WithTimeout(ctx, backoff.Next())
		edits = slices.DeleteFunc(edits, func(e *Edit) bool {
			done := c.awaitEffect(slice, e) == nil
			if done {
				inForce(e)
			}
			return done
		})
		cancel()
		if len(edits) == 0 || ctx.Err() != nil {
			return edits
		}
		refusalOf := c.refusalFinder(ctx, len(edits))
		edits = slices.DeleteFunc(edits, func(e *Edit) bool {
			refusal := refusalOf(e)
			if refusal != nil {
				refused(e, refusal)
			}
			return refusal != nil
		})
	}
}

// awaitEffect returns nil when this broker has the change in force, or the context's error.
func (c *call) awaitEffect(ctx context.Context, e *Edit) error {
	name := meta.ClaimedName(e.Object())
	shown := func(image *meta.Image) bool { return true }
	switch e.Kind {
	case meta.KindTopic:
		if e.After == nil && c.Source == rules.Apply && e.AddedPartitions < 0 {
			_, err := c.awaitTrash(ctx, name)
			return err
		}
		shown = func(image *meta.Image) bool { return c.showsTopic(image.Topic(name), e) }
	case meta.KindUser:
		user := *e.Object().(*meta.KafkaUser)
		if e.After == nil { // no version has this generation, so only the deletion ends the wait
			user.Metadata.Generation = math.MaxInt64
		}
		return c.Users.Await(ctx, &user)
	case meta.KindBrokerConfig:
		if name == "" || name == strconv.Itoa(int(c.Config.NodeID)) {
			return c.Config.AwaitDynamic(ctx, rules.LayerOf(e.Object()), e.Accepted.Config)
		}
	case meta.KindGroupConfig:
		shown = func(image *meta.Image) bool { return maps.Equal(image.GroupConfigs()[name], e.Accepted.Config) }
	case meta.KindClientMetrics:
		shown = func(image *meta.Image) bool { return maps.Equal(image.ClientMetrics()[name], e.Accepted.Config) }
	case meta.KindQuota: // an image is published after each change of the quotas in force
		entity, err := quota.ParseEntity(name)
		_, want, _ := quota.ParseConfig(name, e.Accepted.Config) // the rules have checked it
		if err == nil && c.Quotas != nil {
			shown = func(*meta.Image) bool { return maps.Equal(c.Quotas.EntityQuotas(entity), want) }
		}
	}
	if shown(c.Images.Load()) {
		return nil
	}
	return c.Images.Await(ctx, shown)
}

// showsTopic reports whether a topic of the image has the change. served may be nil.
func (c *call) showsTopic(served *meta.Topic, e *Edit) bool {
	isNew := !rules.StandsFor(e.Before, meta.ClaimedName(e.Object()))
	switch {
	case served == nil:
		return !isNew || e.After == nil // a topic that was there is deleted
	case e.After == nil:
		return served.ID != e.Before.(*meta.KafkaTopic).Status.TopicID
	case len(served.Partitions) < int(e.Partitions):
		return false
	case isNew:
		return c.Placement().HasLeaders(served, 0)
	case e.AddedPartitions > 0 && !c.Placement().HasLeaders(served, e.Partitions-e.AddedPartitions):
		return false
	}
	return e.AddedPartitions > 0 && c.Source == rules.Request || maps.Equal(served.Config, e.Accepted.Config)
}

// refusalFinder returns a function that tells whether the reconciler has refused a change, for a
// wait that needs it this often. A status that cannot be read refuses nothing yet.
func (c *call) refusalFinder(ctx context.Context, wanted int) func(*Edit) error {
	cached := map[string]meta.Object{}
	if c.Backend.InKubernetes() && wanted > singleReads {
		topics, _, _ := c.store().List(ctx, meta.KindTopic)
		for _, topic := range topics {
			cached[topic.Meta().Name] = topic
		}
	}
	return func(e *Edit) error {
		// A user or a quota can take effect in part, and its request has checked the part that it writes.
		if e.After == nil || e.Kind == meta.KindUser || e.Kind == meta.KindQuota {
			return nil
		}
		written := e.After.Meta()
		object := cached[written.Name]
		if object == nil || e.Kind != meta.KindTopic {
			object, _ = c.get(ctx, e.Kind, written.Name)
		}
		if object == nil || *meta.PartsOf(object).ObservedGeneration < written.Generation {
			return nil
		}
		if ready := meta.ReadyCondition(object); ready != nil && ready.Status == "False" {
			return &NotReadyError{e.Kind, ready.Reason, ready.Message}
		}
		return nil
	}
}

// takeBack leaves no topic half made, and no count of partitions that would refuse later changes.
func (c *call) takeBack(e *Edit) {
	if e.Kind != meta.KindTopic || !e.Written {
		return
	}
	var err error
	switch metadata := e.After.Meta(); {
	case e.Before == nil:
		err = c.store().Delete(c.stores, e.Kind, metadata.Name, metadata.UID)
	case e.AddedPartitions > 0:
		count := "null"
		if had := e.Before.(*meta.KafkaTopic).Spec.Partitions; had != nil {
			count = strconv.Itoa(int(*had))
		}
		_, err = c.store().Patch(c.Pool.Context(), e.Kind, metadata.Name, []byte(`{"spec":{"partitions":`+count+`}}`))
	}
	if err != nil {
		c.Logger.Warn("cannot take back a refused change of a topic", "topic", e.Name, "error", err)
	}
}

// holdConnection keeps the connection's next request waiting for the changes that are slow, and
// for what the broker does after it has published a change. By then the request is gone.
func (c *call) holdConnection(stored, slow []*Edit) {
	var deleted []meta.UUID
	changesDefaults := false
	for _, e := range stored {
		changesDefaults = changesDefaults || e.Kind == meta.KindBrokerConfig && e.Err == nil
		if e.Kind == meta.KindTopic && e.After == nil {
			deleted = append(deleted, e.Before.(*meta.KafkaTopic).Status.TopicID)
		}
	}
	if len(slow)+len(deleted) == 0 && !changesDefaults {
		return
	}
	api, client, deadline := c.request.API.Name, ClientOf(c.request), c.request.ReceivedAt.Add(limits.AdminOrderWait)
	later := &call{Writer: c.Writer, Options: Options{Source: c.Source}}
	for i, e := range slow { // the handler goes on using its edits
		slow[i] = &Edit{Kind: e.Kind, Result: e.Result}
	}
	c.request.Order.Extend(func() {
		ctx, cancel := context.WithDeadline(later.Pool.Context(), deadline)
		defer cancel()
		done := len(slow) == 0 || len(later.poll(ctx, slow, func(*Edit) {}, func(*Edit, error) {})) == 0
		if done && len(deleted) > 0 {
			done = later.Placement().AwaitRetired(ctx, deleted) == nil && client.AwaitRemovals(ctx) == nil
		}
		if done && changesDefaults {
			done = client.AwaitTopicDefaults(ctx) == nil
		}
		if !done && later.Pool.Context().Err() == nil {
			later.slowChanges.Warn(later.Logger, "a change is stored but not in effect yet, so later "+
				"requests do not see it; check the resource's status and the operator", "api", api)
		}
	})
}
