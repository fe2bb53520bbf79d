package change

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"kaas/admin/policy"
	"kaas/auth"
	"kaas/auth/quota"
	"kaas/codec"
	"kaas/internal/clock"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/capacity"
	"kaas/meta/config"
	"kaas/obs"
)

// Writer carries out changes. It is safe for concurrent use.
type Writer struct {
	Backend  Backend
	Config   *config.Broker
	Images   *meta.Images
	Users    *auth.Directory
	Quotas   *quota.Manager // may be nil
	Capacity *capacity.Ledger
	Policies policy.Set
	Pool     Pool
	Logger   *slog.Logger
	// Placement returns what knows where the partitions are.
	Placement func() Placement
	// CheckCreation refuses a new topic whose name has data on disk.
	CheckCreation func(name string, automatic bool) error

	slowChanges obs.Limited
}

// Options are what the edits of one call share.
type Options struct {
	Source rules.Source
	// Set and TakeOver are those of rules.Change.
	Set, TakeOver string
	DryRun        bool
	// TimeoutMs is the request's, or 0. It bounds the calls of an API server.
	TimeoutMs int32
	// Wait ends the wait for the effects. If it is nil, that wait lasts a moment.
	Wait context.Context
	// Charge, if set, may refuse the partitions that an edit creates or deletes.
	Charge func(partitions int) error
}

// Lookup says how the resource of an edit is found.
type Lookup uint8

const (
	// ByKafkaName finds the resource that is in force for a name.
	ByKafkaName Lookup = iota
	// ByResourceName takes the name for a metadata.name.
	ByResourceName
	// Cached is ByKafkaName for topics, but the resource may be a moment old.
	Cached
	// AsServed makes up a topic's resource from the image, for a dry run that needs no store.
	AsServed
	// New looks for nothing. If the resource exists, the error is meta.ErrAlreadyExists.
	New
	// NewOrExisting is New for a topic that somebody else may be creating too.
	NewOrExisting
)

// Edit is one change of one resource. Write may call its functions again after a conflict, and an
// error from any of them becomes that of the edit. Only Apply must be set.
type Edit struct {
	Kind   meta.Kind
	Name   string
	Lookup Lookup
	// Apply returns the next resource, nil to delete it, or before to leave it. It must not modify
	// before, which is nil if there is no resource.
	Apply func(before meta.Object) (after meta.Object, err error)
	// Authorize checks the rights that depend on the change.
	Authorize func(rules.Change) error
	// Check gets the verdict of the rules, and may return a fault of the request in its place.
	Check func(rules.Change, *rules.Refusal) error
	// Prepare is the last step before the memory is claimed, also in a dry run.
	Prepare func(context.Context, rules.Change) error
	// Priority replaces the usual priority of the claim.
	Priority func(before meta.Object) capacity.Priority
	// Keys and Replicas are those of policy.Question.
	Keys     map[string]*string
	Replicas int32

	Result
	charged bool
}

// Result is what became of an edit.
type Result struct {
	// After is the resource as it is stored, once Written is set.
	rules.Change
	rules.Accepted
	// Err may be a *rules.Refusal, a *NotReadyError, a *meta.DeniedError or an error of the store.
	Err error
	// Namesake is the KafkaUser of another principal that has the resource name of a missing user.
	Namesake *meta.KafkaUser
	// Written stays set if the change was refused afterwards. InForce says that the wait has seen it.
	Written, InForce bool

	claim *capacity.Claim
	// follows is the edit of this call that frees the name in Kafka, or nil.
	follows *Edit
	// again says that the store has met another writer.
	again bool
}

// usersPerBatch bounds the copies of users, each of which may have thousands of ACLs.
const usersPerBatch = 16

// call is one call of Write.
type call struct {
	*Writer
	Options
	// request is nil if the broker itself asks.
	request *codec.Request
	// stores bounds the calls of the store.
	stores context.Context
}

// Write carries out the edits, and sets their results. Each succeeds or fails alone, and is judged
// as those before it would leave the resources. r is nil if the broker itself asks: o.Wait then
// bounds everything.
func (w *Writer) Write(r *codec.Request, o Options, edits ...*Edit) {
	if len(edits) == 0 {
		return
	}
	c := &call{Writer: w, Options: o, request: r, stores: o.Wait}
	if r != nil {
		var cancel context.CancelFunc
		c.stores, cancel = w.StoreContext(r, o.TimeoutMs)
		defer cancel()
	}
	batch := len(edits)
	if o.Source == rules.Request && edits[0].Kind == meta.KindUser {
		batch = usersPerBatch
	}
	for open := range slices.Chunk(edits, batch) {
		c.attemptUntilStored(open)
	}
	if !o.DryRun {
		c.await(edits)
	}
	for _, e := range edits {
		e.claim.End(e.Written && e.Err == nil)
	}
}

func (c *call) attemptUntilStored(edits []*Edit) {
	for attempts := 1; ; attempts++ {
		c.judgeAll(edits)
		if !c.DryRun {
			c.storeAll(edits)
		}
		edits = slices.DeleteFunc(slices.Clone(edits), func(e *Edit) bool { return !e.again })
		if len(edits) == 0 {
			return
		}
		pause, again := c.Backend.afterConflict(attempts)
		if !again || c.stores.Err() != nil {
			break
		}
		if pause > 0 {
			c.park(func() { clock.Sleep(c.stores, pause) })
		}
	}
	for _, e := range edits {
		if !errors.Is(e.Err, meta.ErrConflict) {
			e.Err = fmt.Errorf("%w: %s", meta.ErrConflict, e.Err.Error())
		}
	}
}

// Facts returns those that do not depend on other resources.
func (w *Writer) Facts() rules.Facts {
	return rules.Facts{Config: w.Config, Kubernetes: w.Backend.InKubernetes()}
}

// VetRemoval returns why a topic whose manifest went away must stay. No client asks for that, so
// the policy sees an empty principal.
func VetRemoval(broker *config.Broker, policies *policy.Set, topic *meta.KafkaTopic) error {
	change := rules.Change{Before: topic}
	accepted, refusal := rules.Decide(rules.Facts{Config: broker}, change)
	if refusal != nil {
		return refusal
	}
	if denial, by := policies.Ask(context.Background(), policy.Question{Change: change, Accepted: accepted}); denial != "" {
		return errors.New(by.Key() + ": " + denial)
	}
	return nil
}
