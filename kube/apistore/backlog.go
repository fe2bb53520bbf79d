package apistore

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"kaas/meta"
	"kaas/meta/capacity"
)

// Kubernetes accepts any number of resources, and each process would hold them all. The operator
// bounds the topics that it accepts. This file bounds the backlog: the topics, users and schemas
// that have not been accepted, because they are refused or wait for their first status.
//
// A list keeps as much of the backlog as an allowance admits. A watch adds every object, so a new
// resource is judged at once, and the cache trims the backlog when it has grown by a batch. A
// namespace of which something was left out is crowded. It is listed again after its changes,
// until all of it fits.

const (
	// The allowances of one kind, in the bytes of capacity.Of. Waiting resources have their own, so
	// that refused ones cannot keep them from being judged.
	refusedAllowanceBytes = 2 << 20
	waitingAllowanceBytes = 8 << 20
	// namespaceAllowanceBytes is what a namespace gets of each, whatever the others have taken.
	namespaceAllowanceBytes = 128 << 10
	// backlogBatchBytes is how far the backlog grows between two trims.
	backlogBatchBytes = 2 << 20
)

var errCrowded = errors.New("the namespace has more refused or waiting resources than kaas reads at once")

// backlogRule says which objects may be left out.
type backlogRule struct {
	ownNamespace string
	// everyACLRestricts is allow.everyone.if.no.acl.found.
	everyACLRestricts bool
}

// bytesOf returns 0 for an object that is not part of the backlog.
func (r backlogRule) bytesOf(object meta.Object) int64 {
	ready := meta.ReadyCondition(object)
	exempt := ready != nil && ready.Status == "True"
	switch o := object.(type) {
	case *meta.KafkaTopic:
		exempt = !o.Status.TopicID.IsZero() || meta.IsInternalTopicName(o.ClaimedName()) && r.isOwn(o)
	case *meta.KafkaSchema:
		exempt = exempt || o.Status.ID != 0
	case *meta.KafkaUser:
		// What an admin request has written is in force before it has a status.
		exempt = exempt || o.Status.Secret != "" || r.isOwn(o) && ready == nil || r.restricts(o)
	default:
		return 0
	}
	if exempt {
		return 0
	}
	return capacity.Of(object).Bytes()
}

func (r backlogRule) isOwn(object meta.Object) bool { return object.Meta().Namespace == r.ownNamespace }

// restricts reports whether others might gain access without this user, even if it is refused.
func (r backlogRule) restricts(user *meta.KafkaUser) bool {
	acls := string(user.Spec.Authorization)
	return acls != "" && (r.everyACLRestricts || strings.Contains(strings.ToLower(acls), `"deny"`))
}

// allowance admits the objects of one kind in the order in which it is asked.
type allowance struct {
	rule backlogRule
	// takenBytes is by namespace, and has the sum under allNamespaces.
	takenBytes map[allowanceKey]int64
	crowded    map[string]bool
}

type allowanceKey struct {
	namespace string
	waiting   bool
}

func newAllowance(rule backlogRule) *allowance {
	return &allowance{rule: rule, takenBytes: map[allowanceKey]int64{}, crowded: map[string]bool{}}
}

// admit lets the last object exceed an allowance, so that none is too large to be judged.
func (a *allowance) admit(object meta.Object) bool {
	bytes := a.rule.bytesOf(object)
	if bytes == 0 {
		return true
	}
	waiting := *meta.PartsOf(object).ObservedGeneration < object.Meta().Generation
	limitBytes := int64(refusedAllowanceBytes)
	if waiting {
		limitBytes = waitingAllowanceBytes
	}
	own, all := allowanceKey{object.Meta().Namespace, waiting}, allowanceKey{allNamespaces, waiting}
	if a.takenBytes[all] >= limitBytes && a.takenBytes[own] >= namespaceAllowanceBytes {
		a.crowded[own.namespace] = true
		return false
	}
	a.takenBytes[own] += bytes
	a.takenBytes[all] += bytes
	return true
}

// trimIfDue leaves out what exceeds the allowances.
//
// +checklocks:c.mu
func (c *kindCache) trimIfDue() {
	if c.backlogBytes <= c.trimmedBytes+backlogBatchBytes {
		c.trimmedBytes = min(c.trimmedBytes, c.backlogBytes)
		return
	}
	allowed := newAllowance(c.rule)
	for _, name := range slices.Sorted(maps.Keys(c.objects)) {
		if !allowed.admit(c.objects[name]) {
			c.remove(name, 0)
		}
	}
	c.trimmedBytes = c.backlogBytes
	for namespace := range allowed.crowded {
		c.unseen[namespace] = errCrowded
	}
	if len(allowed.crowded) > 0 {
		c.endWatches()
	}
}

func (c *kindCache) isCrowded(namespace string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return errors.Is(c.unseen[namespace], errCrowded)
}
