package change

import (
	"cmp"
	"context"
	"errors"

	"kaas/admin/policy"
	"kaas/auth"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/capacity"
)

// attempt judges the edits of a call once. It lists a kind at most once.
type attempt struct {
	*call
	image *meta.Image
	state *rules.State
	// listed has the error of each kind that is in state.
	listed map[meta.Kind]error
	// counts are the stored resources of a kind, and added those of this attempt.
	counts, added map[meta.Kind]int
	// freedBy has the edits that give up a name in Kafka, by rules.Claim.
	freedBy map[any]*Edit
	// many says that a list costs less than a read for each edit.
	many bool
	// trashWait bounds all waits for topics that earlier calls have pruned.
	trashWait context.Context
}

func (c *call) newAttempt(edits int) *attempt {
	image := c.Images.Load()
	return &attempt{
		call: c, image: image, state: rules.NewState(image), listed: map[meta.Kind]error{},
		counts: map[meta.Kind]int{}, added: map[meta.Kind]int{}, freedBy: map[any]*Edit{},
		many: c.Backend.InKubernetes() && edits > singleReads,
	}
}

func (c *call) judgeAll(edits []*Edit) {
	a := c.newAttempt(len(edits))
	if c.Source == rules.Apply {
		var cancel context.CancelFunc
		a.trashWait, cancel = c.briefWait()
		defer cancel()
	}
	for _, e := range edits {
		e.claim.End(false) // of an attempt that met a conflict
		e.Result = Result{Change: rules.Change{Source: c.Source, Set: c.Set, TakeOver: c.TakeOver}}
		if e.Err = a.judge(e); e.Err == nil && !e.Unchanged() {
			a.take(e)
		}
	}
}

// judge makes every check of an edit, and claims its memory.
func (a *attempt) judge(e *Edit) error {
	if err := a.propose(e); err != nil {
		return err
	}
	if err := a.decide(e); err != nil {
		return err
	}
	if err := a.askPolicies(e); err != nil {
		return err
	}
	if e.Prepare != nil {
		if err := e.Prepare(a.stores, e.Change); err != nil {
			return err
		}
	}
	if e.Unchanged() {
		return nil
	}
	if err := a.Backend.admit(a.call, e); err != nil {
		return err
	}
	return a.claimMemory(e)
}

// propose sets the change that an edit asks for, if the caller may make it.
func (a *attempt) propose(e *Edit) (err error) {
	if e.Lookup != New && e.Lookup != NewOrExisting {
		if e.Before, err = a.Backend.find(a, e); err != nil {
			return err
		}
	}
	if e.After, err = e.Apply(e.Before); err != nil || e.Authorize == nil {
		return err
	}
	if err := e.Authorize(e.Change); err != nil {
		return err
	}
	if e.After != nil {
		e.follows = a.freedBy[rules.Claim(e.After)]
	}
	if a.Source != rules.Apply || e.Before != nil || !e.CreatesTopic() || a.state.Holder(e.Change) != nil {
		return nil
	}
	if err := a.findTrashed(e); err != nil || e.Trashed == nil {
		return err
	}
	return e.Authorize(e.Change) // it needs more rights for the records that come back
}

func (a *attempt) decide(e *Edit) error {
	var listErr error
	facts := a.Facts()
	facts.Topics = a.state
	facts.Quotas = func() int { return a.counts[meta.KindQuota] + a.added[meta.KindQuota] }
	facts.ParseUser = func(user *meta.KafkaUser) (*auth.User, error) {
		return auth.ParseEdited(user, a.Users.User(user.KafkaName()))
	}
	if e.Kind == meta.KindTopic {
		facts.Reserved = func(topic meta.Object) error { return a.CheckCreation(topic.KafkaName(), a.automatic()) }
	}
	if e.Lookup == ByResourceName { // any other lookup finds the holder itself
		facts.Holder = a.state.Holder
		facts.Find = func(kind meta.Kind, name string) meta.Object {
			listErr = cmp.Or(listErr, a.list(kind))
			return a.state.Find(kind, name)
		}
	}
	var refusal *rules.Refusal
	if e.Accepted, refusal = rules.Decide(facts, e.Change); listErr != nil {
		return listErr
	}
	if e.Check != nil {
		if err := e.Check(e.Change, refusal); err != nil {
			return err
		}
	}
	if refusal != nil {
		return refusal
	}
	return nil
}

// automatic reports whether a new topic is one that no client has asked for by its name.
func (c *call) automatic() bool {
	return c.request == nil || c.Source == rules.Request && ClientOf(c.request).AutoCreator() != nil
}

func (a *attempt) askPolicies(e *Edit) error {
	q := policy.Question{
		Change: e.Change, Accepted: e.Accepted, ValidateOnly: a.DryRun, Keys: e.Keys,
		Replicas: cmp.Or(e.Replicas, a.Config.DefaultReplicationFactor),
	}
	switch {
	case e.Object() == nil:
		return nil
	case a.request != nil:
		q.Principal, q.Host = a.request.Session.Principal, a.request.Session.RemoteHost
	case meta.IsInternalTopicName(e.Name) || a.Config.IsSchemasTopic(e.Name):
		return nil // without its own topics the broker does not work
	}
	if denial, _ := a.Policies.Ask(a.Pool.Context(), q); denial != "" {
		return &meta.DeniedError{Message: denial}
	}
	return nil
}

// claimMemory is lenient with what exists, because its change may deny or revoke, and with a topic
// that has records. A deletion claims nothing.
func (a *attempt) claimMemory(e *Edit) (err error) {
	if e.After == nil {
		return nil
	}
	priority := capacity.Ordinary
	switch {
	case e.Priority != nil:
		priority = e.Priority(e.Before)
	case e.Before != nil && e.AddedPartitions == 0 || e.Trashed != nil:
		priority = capacity.Urgent
	}
	demand := capacity.Of(e.After)
	switch after := e.After.(type) {
	case *meta.KafkaTopic:
		demand = capacity.OfTopic(after, e.Partitions)
	case *meta.KafkaUser:
		var beforeBytes int64
		if e.Before != nil {
			if !demand.Exceeds(capacity.Of(e.Before)) {
				return nil
			}
			beforeBytes = capacity.RewriteBytes(e.Before.(*meta.KafkaUser))
		}
		if err := a.Capacity.CheckRewrite(beforeBytes, capacity.RewriteBytes(after), priority); err != nil {
			return err
		}
	}
	e.claim, err = a.Capacity.Claim(demand, priority)
	return err
}

// take notes an edit that has passed, for those after it.
func (a *attempt) take(e *Edit) {
	a.state.Take(e.Change, e.Accepted)
	for _, step := range e.Steps() {
		switch {
		case step.After == nil:
			a.freedBy[rules.Claim(step.Before)] = e
			a.added[e.Kind]--
		case step.Before == nil:
			a.added[e.Kind]++
		}
	}
}

// list adds the resources of a kind to the state.
func (a *attempt) list(kind meta.Kind) error {
	if err, done := a.listed[kind]; done {
		return err
	}
	var objects []meta.Object
	var err error
	a.callStore(func() { objects, _, err = a.store().List(a.stores, kind) })
	for _, object := range objects {
		a.state.Add(object)
	}
	a.listed[kind], a.counts[kind] = err, len(objects)
	return err
}

// get returns nil for a resource that does not exist.
func (c *call) get(ctx context.Context, kind meta.Kind, name string) (meta.Object, error) {
	object, err := c.store().Get(ctx, kind, name)
	if errors.Is(err, meta.ErrNotFound) {
		return nil, nil
	}
	return object, err
}
