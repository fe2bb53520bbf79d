package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/admin/resourceapi"
	"kaas/auth"
	"kaas/codec"
	"kaas/codec/extension"
	"kaas/internal/limits"
	"kaas/meta"
	"kaas/meta/capacity"
)

// A call of extension.WriteResources judges all its changes, and then writes those that passed. A
// dry run is the first half alone. So no change of a call takes the caller's rights for another.

const (
	// A call reserves this much for its decoded manifests, and for what each change needs besides.
	manifestCopies = 8
	changeBytes    = 2 << 10
	// maxSetBytes is as long as the name of a resource.
	maxSetBytes = 253
	// defaultWriteTimeoutMs is that of Kafka's clients.
	defaultWriteTimeoutMs = 30_000
)

// resourceWriter carries out one call.
type resourceWriter struct {
	*Admin
	request   *codec.Request
	call      resourceapi.Write
	mutations *mutationQuota
	// waits ends with the caller's timeout, and stores bounds the calls of the store.
	waits, stores context.Context

	// The rest is set by each attempt.
	kinds map[meta.Kind]*kindState
	names *takenNames
	// partitions are those that the broker would have.
	partitions int64
	// trashWait bounds all waits for topics that earlier calls have pruned.
	trashWait context.Context
}

// kindState has the resources of a kind as the changes that were judged so far would leave them.
type kindState struct {
	err     error
	byName  map[string]meta.Object
	byClaim map[string][]meta.Object
	// freedBy has the changes that give up a claim.
	freedBy map[string]*resourceChange
}

// resourceChange is a change on its way through the checks and the store.
type resourceChange struct {
	*resourceapi.Change
	charged bool // to the mutation quota
	verdict
}

// verdict is what one attempt has found.
type verdict struct {
	// before is nil for a creation, and after for a prune.
	before, after meta.Object
	unchanged     bool
	// trashed is the topic that a creation brings back.
	trashed *meta.KafkaTopic
	// follows is the change that frees the name in Kafka for this one, or nil.
	follows *resourceChange
	// partitions is the count that a topic gets, and mutated how many are created or removed.
	partitions, mutated int32
	claim               *capacity.Claim

	failure  *failure
	conflict bool
	// again is set if the store has met another writer, who may only have written a status.
	again   bool
	written bool
	stored  meta.Object
}

// throttledResult is a result with the throttle time of its response.
type throttledResult struct {
	resourceapi.Written
	throttleMs int32
}

// writeResources serves extension.WriteResources.
func (a *Admin) writeResources(r *codec.Request, question []byte) (any, *failure) {
	// As with old versions of CreateTopics, a call is carried out and throttled afterwards.
	w := &resourceWriter{Admin: a, request: r, mutations: newMutationQuota(r, r.Version+1)}
	if refusal := w.readCall(question); refusal != nil {
		return nil, refusal
	}
	timeoutMs := cmp.Or(max(w.call.TimeoutMs, 0), defaultWriteTimeoutMs)
	waits, stopWaits := a.deadline(r, timeoutMs)
	defer stopWaits()
	stores, stopStores := a.storeContext(r, timeoutMs)
	defer stopStores()
	w.waits, w.stores = waits, stores

	changes := make([]*resourceChange, len(w.call.Changes))
	for i := range changes {
		changes[i] = &resourceChange{Change: &w.call.Changes[i]}
	}
	for open, attempts := changes, 1; len(open) > 0; attempts++ {
		w.attempt(open)
		open = slices.DeleteFunc(slices.Clone(open), func(c *resourceChange) bool { return !c.again })
		if len(open) > 0 && !a.retryConflict(stores, attempts) {
			break
		}
	}
	results := make([]resourceapi.Result, len(changes))
	for i, c := range changes {
		results[i] = w.resultOf(c)
		w.audit(c)
	}
	w.awaitEffects(changes)
	return throttledResult{resourceapi.Written{Results: results}, w.mutations.throttleMs()}, nil
}

func (w *resourceWriter) readCall(question []byte) *failure {
	if w.DropTopic != nil {
		return fail(kerr.InvalidRequest, "the broker runs with --dev, which stores no resources")
	}
	if refusal := decodeResourceCall(question, &w.call); refusal != nil {
		return refusal
	}
	if set := w.call.Set; len(set) > maxSetBytes || strings.ContainsFunc(set, unicode.IsControl) {
		return fail(kerr.InvalidRequest, "the name of a set has at most %d bytes, and no control character", maxSetBytes)
	}
	seen := make(map[[2]string]bool, len(w.call.Changes))
	for _, c := range w.call.Changes {
		key := [2]string{string(c.Kind), c.Name}
		if seen[key] {
			return fail(kerr.InvalidRequest, "the call has two changes of %.100s %.300q", c.Kind, c.Name)
		}
		seen[key] = true
	}
	if !w.request.ReserveAnswerBytes(int64(manifestCopies*len(question) + changeBytes*len(w.call.Changes))) {
		return fail(kerr.InvalidRequest, "the broker has no memory for a call of this size")
	}
	return nil
}

// phaseOf orders the changes of a call. Prunes free names, and users need their Secrets.
func phaseOf(c *resourceChange) int {
	switch {
	case c.Prune:
		return 0
	case c.Kind == meta.KindSecret:
		return 1
	case c.ResourceVersion != "":
		return 2
	}
	return 3
}

func (w *resourceWriter) attempt(changes []*resourceChange) {
	image := w.Images.Load()
	w.kinds, w.partitions = map[meta.Kind]*kindState{}, int64(image.PartitionCount())
	w.names = &takenNames{image: image, folded: map[string]string{}}
	trashWait, cancel := w.briefWait()
	defer cancel()
	w.trashWait = trashWait

	var phases [4][]*resourceChange
	for _, c := range changes {
		phases[phaseOf(c)] = append(phases[phaseOf(c)], c)
	}
	for _, c := range slices.Concat(phases[:]...) {
		c.verdict = verdict{}
		if c.failure = w.judge(c); c.failure == nil && !c.unchanged {
			w.kinds[c.Kind].take(c)
		}
	}
	for _, phase := range phases {
		if !w.call.DryRun {
			w.store(phase)
		}
	}
	for _, c := range changes {
		c.claim.End(c.written)
	}
}

// briefWait bounds a wait for what usually takes a moment, and may never happen.
func (w *resourceWriter) briefWait() (context.Context, context.CancelFunc) {
	return context.WithTimeout(w.waits, limits.AdminConfigWaitMs*time.Millisecond)
}

// stateOf lists a kind once for each attempt.
func (w *resourceWriter) stateOf(kind meta.Kind) *kindState {
	if s := w.kinds[kind]; s != nil {
		return s
	}
	s := &kindState{byName: map[string]meta.Object{}, byClaim: map[string][]meta.Object{}, freedBy: map[string]*resourceChange{}}
	var objects []meta.Object
	objects, s.err = w.listConfigs(w.stores, kind)
	for _, object := range objects {
		s.add(object)
	}
	w.kinds[kind] = s
	return s
}

func (s *kindState) add(object meta.Object) {
	claim := claimOf(object)
	s.byName[object.Meta().Name], s.byClaim[claim] = object, append(s.byClaim[claim], object)
}

// take notes a change that has passed.
func (s *kindState) take(c *resourceChange) {
	if c.before != nil {
		claim := claimOf(c.before)
		delete(s.byName, c.Name)
		s.byClaim[claim] = slices.DeleteFunc(s.byClaim[claim], func(other meta.Object) bool { return other == c.before })
		if c.after == nil || claimOf(c.after) != claim {
			s.freedBy[claim] = c
		}
	}
	if c.after != nil {
		s.add(c.after)
	}
}

// judge makes every check of a change, and claims its memory.
func (w *resourceWriter) judge(c *resourceChange) *failure {
	if refusal := w.read(c); refusal != nil {
		return refusal
	}
	var refusal *failure
	switch {
	case c.Kind == meta.KindTopic:
		refusal = w.judgeTopic(c)
	case c.before != nil && c.after != nil && claimOf(c.before) != claimOf(c.after):
		// For rights and policies, one name in Kafka loses everything and another gets it.
		if refusal = w.judgeContent(c.before, nil); refusal == nil {
			refusal = w.judgeContent(nil, c.after)
		}
	default:
		refusal = w.judgeContent(c.before, c.after)
	}
	if refusal == nil && c.after != nil {
		refusal = w.checkClaim(c)
	}
	if refusal != nil || c.unchanged {
		return refusal
	}
	if refusal := w.checkPolicyInputs(c); refusal != nil {
		return refusal
	}
	if w.CheckWrite != nil {
		if err := w.CheckWrite(cmp.Or(c.after, c.before)); err != nil {
			return fail(kerr.InvalidRequest, "%s", err)
		}
	}
	return w.claimMemory(c)
}

// read finds the resource as it is and as it shall be.
func (w *resourceWriter) read(c *resourceChange) *failure {
	if refusal := cmp.Or(checkKind(c.Kind), w.checkResourceName(c.Name)); refusal != nil {
		return refusal
	}
	if c.Kind == meta.KindSecret && w.RemoteStore {
		return fail(kerr.InvalidRequest, "the brokers of a cluster may not write Secrets; create this one with kubectl")
	}
	if c.Prune && (c.ResourceVersion == "" || len(c.Object) > 0) {
		return fail(kerr.InvalidRequest, "a prune needs a resourceVersion, and has no object")
	}
	if !c.Prune {
		var refusal *failure
		if c.after, refusal = w.readManifest(c.Change); refusal != nil {
			return refusal
		}
	}
	s := w.stateOf(c.Kind)
	if s.err != nil {
		return w.asFailure(s.err)
	}
	c.before = s.byName[c.Name]
	if refusal := w.checkOwner(c); refusal != nil || c.Prune {
		return refusal
	}
	if user, ok := c.after.(*meta.KafkaUser); ok && user.Spec.Authentication[scramField] != nil {
		// Otherwise Unchanged would confirm a guess of the keys.
		if refusal := w.require(clusterRight(auth.OperationAlter)); refusal != nil {
			return refusal
		}
	}
	if refusal := w.keepOwn(c.after, c.before, w.call.Set); refusal != nil {
		return refusal
	}
	c.unchanged = c.before != nil && sameContent(c.before, c.after)
	return nil
}

// checkOwner refuses a change of a resource that is not the listed one, or is another set's.
func (w *resourceWriter) checkOwner(c *resourceChange) *failure {
	if c.before == nil {
		if c.conflict = c.ResourceVersion != ""; c.conflict {
			return fail(kerr.InvalidUpdateVersion, "the resource was deleted since it was listed")
		}
		return nil
	}
	if !w.maySee(w.request, c.before) {
		// The denial names what is missing only if that tells nothing about the resource.
		if refusal := w.require(rightsToSee(c.before)...); refusal != nil {
			if c.after == nil || claimOf(c.after) != claimOf(c.before) {
				refusal.message = "the caller may not describe the resource of this name"
			}
			return refusal
		}
	}
	if c.conflict = c.ResourceVersion != manifestVersion(c.before); c.conflict {
		return fail(kerr.InvalidUpdateVersion, "the resource was created or changed since it was listed")
	}
	switch owner := setOf(c.before); {
	case owner != "" && owner != w.call.Set:
		return fail(kerr.PolicyViolation, "the set %q has created the resource, and only that set changes it", owner)
	case owner == "" && c.Prune:
		return fail(kerr.PolicyViolation, "no set has created the resource, so none prunes it")
	}
	return nil
}

func setOf(object meta.Object) string { return object.Meta().Annotations[resourceapi.SetAnnotation] }

// checkClaim refuses a resource whose name in Kafka belongs to another.
func (w *resourceWriter) checkClaim(c *resourceChange) *failure {
	s, claim := w.kinds[c.Kind], claimOf(c.after)
	had := c.before != nil && claimOf(c.before) == claim
	if topic, ok := c.before.(*meta.KafkaTopic); ok && standsFor(topic, claim) {
		return nil
	}
	for _, other := range s.byClaim[claim] {
		if other != c.before && (!had || meta.CompareAge(other, c.before) < 0) {
			code := kerr.DuplicateResource
			if c.Kind == meta.KindTopic {
				code = kerr.TopicAlreadyExists
			}
			return fail(code, "%s %s already stands for %.300q; give the manifest that metadata.name, or remove that resource",
				c.Kind, other.Meta().Name, cmp.Or(claim, "all brokers"))
		}
	}
	c.follows = s.freedBy[claim]
	return nil
}

// checkPolicyInputs guards the labels and annotations that a policy reads. No Kafka request changes
// them, so an operator may rely on them to protect a resource.
func (w *resourceWriter) checkPolicyInputs(c *resourceChange) *failure {
	last := c.before
	if c.trashed != nil {
		last = c.trashed
	}
	if last == nil || c.after == nil || c.Kind == meta.KindUser || c.Kind == meta.KindSchema || c.Kind == meta.KindQuota {
		return nil
	}
	policies := w.Config.AlterConfigPolicy + " " + w.Config.DeleteTopicPolicy
	differ := func(isOwn func(string) bool, a, b map[string]string) bool {
		return !maps.Equal(w.withOwnKeys(isOwn, a, nil), w.withOwnKeys(isOwn, b, nil))
	}
	before, after := last.Meta(), c.after.Meta()
	if strings.Contains(policies, "labels") && differ(w.isOwnLabel, before.Labels, after.Labels) ||
		strings.Contains(policies, "annotations") && differ(isOwnAnnotation, before.Annotations, after.Annotations) {
		if refusal := w.require(clusterRight(auth.OperationAlter)); refusal != nil {
			refusal.message += ", because a policy reads the labels or annotations that would change"
			return refusal
		}
	}
	return nil
}

func (w *resourceWriter) claimMemory(c *resourceChange) *failure {
	if c.after == nil {
		return nil
	}
	demand, priority := capacity.Of(c.after), capacity.Ordinary
	if topic, ok := c.after.(*meta.KafkaTopic); ok {
		demand = capacity.OfTopic(topic, c.partitions)
	}
	if c.before != nil && c.mutated == 0 || c.trashed != nil { // it may deny or revoke, or has data
		priority = capacity.Urgent
	}
	var err error
	if user, ok := c.after.(*meta.KafkaUser); ok {
		var beforeBytes int64
		if before, ok := c.before.(*meta.KafkaUser); ok {
			beforeBytes = capacity.RewriteBytes(before)
		}
		if afterBytes := capacity.RewriteBytes(user); afterBytes > beforeBytes {
			err = w.Capacity.CheckRewrite(beforeBytes, afterBytes, priority)
		}
	}
	if err == nil {
		c.claim, err = w.Capacity.Claim(demand, priority)
	}
	return w.asFailure(err)
}

// require names the first right that the caller lacks.
func (w *resourceWriter) require(rights ...right) *failure {
	for _, needed := range rights {
		if w.allowed(w.request, needed.operation, needed.resource, needed.name) {
			continue
		}
		code, what := kerr.ClusterAuthorizationFailed, "the cluster"
		switch needed.resource {
		case auth.ResourceTopic:
			code, what = kerr.TopicAuthorizationFailed, fmt.Sprintf("the topic %.300q", needed.name)
		case auth.ResourceGroup:
			code, what = kerr.GroupAuthorizationFailed, fmt.Sprintf("the group %.300q", needed.name)
		}
		return fail(code, "%s needs an ACL that allows %s on %s", w.request.Session.Principal, needed.operation, what)
	}
	return nil
}

func (w *resourceWriter) resultOf(c *resourceChange) resourceapi.Result {
	if c.failure != nil {
		message := fmt.Sprintf("%.1000s", cmp.Or(c.failure.message, c.failure.code.Description))
		return resourceapi.Result{Error: &extension.Error{Code: c.failure.code.Code, Message: message}, Conflict: c.conflict}
	}
	result := resourceapi.Result{Unchanged: c.unchanged}
	if current := cmp.Or(c.stored, c.before); current != nil && !c.Prune {
		result.Generation = current.Meta().Generation
	}
	if c.trashed != nil {
		result.Restored, _ = json.Marshal(withoutSecrets(c.trashed)) // it was decoded from JSON
	}
	return result
}

// noteWrite takes the store's answer.
func (w *resourceWriter) noteWrite(c *resourceChange, stored meta.Object, err error) {
	c.written, c.stored = err == nil, stored
	c.again = changedMeanwhile(err)
	c.conflict = c.again
	switch {
	case c.again:
		c.failure = fail(kerr.InvalidUpdateVersion, "%s", err)
	case errors.Is(err, meta.ErrInvalid):
		c.failure = fail(kerr.InvalidRequest, "%s", err)
	default:
		c.failure = w.asFailure(err)
	}
}
