package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/admin/change"
	"kaas/admin/resourceapi"
	"kaas/auth"
	"kaas/codec"
	"kaas/codec/extension"
	"kaas/kube/rules"
	"kaas/meta"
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

// manifestCall is one such call.
type manifestCall struct {
	*Admin
	request *codec.Request
	call    resourceapi.Write
	// schemas are all KafkaSchemas, once checkFollowers has listed them.
	schemas []*meta.KafkaSchema
}

// errStale says that a resource is not the one that the caller has listed.
var errStale = errors.New("since it was listed")

// throttledResult is a result with the throttle time of its response.
type throttledResult struct {
	resourceapi.Written
	throttleMs int32
}

// writeResources serves extension.WriteResources.
func (a *Admin) writeResources(r *codec.Request, question []byte) (any, *failure) {
	w := &manifestCall{Admin: a, request: r}
	if refusal := w.readCall(question); refusal != nil {
		return nil, refusal
	}
	timeoutMs := cmp.Or(max(w.call.TimeoutMs, 0), defaultWriteTimeoutMs)
	ctx, cancel := a.deadline(r, timeoutMs)
	defer cancel()
	edits := make([]*change.Edit, len(w.call.Changes))
	var phases [change.Phases][]*change.Edit
	for i := range w.call.Changes {
		c := &w.call.Changes[i]
		if edits[i] = w.editOf(c); edits[i].Err == nil {
			phase := change.Phase(c.Kind, c.ResourceVersion != "", !c.Prune)
			phases[phase] = append(phases[phase], edits[i])
		}
	}
	// As with old versions of CreateTopics, a call is carried out and throttled afterwards.
	mutations := newMutationQuota(r, r.Version+1)
	a.writer.Write(r, change.Options{
		Source: rules.Apply, Set: w.call.Set, TakeOver: w.call.TakeOver, DryRun: w.call.DryRun, TimeoutMs: timeoutMs, Wait: ctx, Charge: mutations.charge,
	}, slices.Concat(phases[:]...)...)
	results := make([]resourceapi.Result, len(edits))
	for i, edit := range edits {
		results[i] = w.resultOf(edit)
		w.audit(&w.call.Changes[i], edit, results[i].Error)
	}
	return throttledResult{resourceapi.Written{Results: results}, mutations.throttleMs()}, nil
}

func (w *manifestCall) readCall(question []byte) *failure {
	if w.Backend.Writable() != nil {
		return fail(kerr.InvalidRequest, "the broker runs with --dev, which stores no resources")
	}
	if refusal := decodeResourceCall(question, &w.call); refusal != nil {
		return refusal
	}
	if set := w.call.Set; len(set) > maxSetBytes || strings.ContainsFunc(set, unicode.IsControl) {
		return fail(kerr.InvalidRequest, "the name of a set has at most %d bytes, and no control character", maxSetBytes)
	}
	if w.call.TakeOver != "" && w.call.Set == "" {
		return fail(kerr.InvalidRequest, "only a set can take over from another")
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

// editOf returns an edit with an error if the change cannot be read.
func (w *manifestCall) editOf(c *resourceapi.Change) *change.Edit {
	edit := &change.Edit{Kind: c.Kind, Name: c.Name, Lookup: change.ByResourceName, Authorize: w.authorize, Prepare: w.prepare}
	var manifest meta.Object
	refusal := cmp.Or(checkKind(c.Kind), w.checkResourceName(c.Name))
	switch {
	case refusal != nil:
	case c.Kind == meta.KindSecret && w.Backend.InKubernetes():
		refusal = fail(kerr.InvalidRequest, "the brokers of a cluster may not write Secrets; create this one with kubectl")
	case c.Prune && (c.ResourceVersion == "" || len(c.Object) > 0):
		refusal = fail(kerr.InvalidRequest, "a prune needs a resourceVersion, and has no object")
	case !c.Prune:
		manifest, refusal = w.readManifest(c)
	}
	edit.Err = refusal.orNil()
	edit.Apply = func(before meta.Object) (meta.Object, error) {
		if err := w.checkListed(c, before, manifest); err != nil || c.Prune {
			return nil, err
		}
		if user, ok := manifest.(*meta.KafkaUser); ok && user.Spec.Authentication[rules.ScramField] != nil {
			// Otherwise Unchanged would confirm a guess of the keys.
			if refusal := w.require(clusterRight(auth.OperationAlter)); refusal != nil {
				return nil, refusal
			}
		}
		after, facts := manifest.Clone(), w.writer.Facts()
		if err := facts.Merge(after, before, w.call.Set); err != nil {
			return nil, fail(kerr.InvalidRequest, "%s", err)
		}
		if before != nil && rules.SameContent(before, after) {
			return before, nil
		}
		return after, nil
	}
	return edit
}

// checkListed refuses a change of a resource that is not the listed one.
func (w *manifestCall) checkListed(c *resourceapi.Change, before, manifest meta.Object) error {
	if before == nil {
		if c.ResourceVersion != "" {
			return fmt.Errorf("the resource was deleted %w", errStale)
		}
		return nil
	}
	if !w.maySee(w.request, before) {
		// The denial names what is missing only if that tells nothing about the resource.
		if refusal := w.require(rightsToSee(before)...); refusal != nil {
			if manifest == nil || rules.Claim(manifest) != rules.Claim(before) {
				refusal.message = "the caller may not describe the resource of this name"
			}
			return refusal
		}
	}
	if c.ResourceVersion != manifestVersion(before) {
		return fmt.Errorf("the resource was created or changed %w", errStale)
	}
	return nil
}

// prepare makes the checks that need the running broker.
func (w *manifestCall) prepare(ctx context.Context, c rules.Change) error {
	if c.Unchanged() || c.After == nil {
		return nil
	}
	if schema, ok := c.After.(*meta.KafkaSchema); ok {
		return w.checkFollowers(ctx, rules.As[*meta.KafkaSchema](c.Before), schema)
	}
	resource := rules.As[*meta.KafkaBrokerConfig](c.After)
	if resource == nil {
		return w.vetDeadLetterTopic(w.request, c)
	}
	// The brokers of a cluster have the same listeners and mounts, so this one stands in for the others.
	want := rules.ValuesOf(resource)
	if resource.Spec.BrokerID != nil && hasListenerKey(rules.ValueChange(resource.Status.Config, want)) {
		return w.checkListeners(ctx, want, nil)
	}
	return nil
}

func (w *manifestCall) resultOf(e *change.Edit) resourceapi.Result {
	if e.Err != nil {
		problem := w.failureOf(e.Err)
		message := fmt.Sprintf("%.1000s", cmp.Or(problem.message, problem.code.Description))
		return resourceapi.Result{
			Error: &extension.Error{Code: problem.code.Code, Message: message}, Conflict: problem.code == kerr.InvalidUpdateVersion,
		}
	}
	result := resourceapi.Result{Unchanged: e.Unchanged(), Effects: e.Effects}
	if e.After != nil {
		result.Generation = e.After.Meta().Generation
	}
	if w.call.DryRun && e.Before != nil && e.After != nil && !e.Unchanged() {
		result.After, _ = json.Marshal(w.shownTo(w.request, e.After)) // it was decoded from JSON
	}
	if e.Trashed != nil {
		result.Restored, _ = json.Marshal(withoutSecrets(e.Trashed)) // it was decoded from JSON
	}
	return result
}

func (w *manifestCall) failureOf(err error) *failure {
	refusal, isRefusal := errors.AsType[*rules.Refusal](err)
	switch {
	case isRefusal:
		return manifestRefusal(refusal)
	case errors.Is(err, errStale), errors.Is(err, meta.ErrConflict):
		return fail(kerr.InvalidUpdateVersion, "%s", err)
	case errors.Is(err, meta.ErrAlreadyExists), errors.Is(err, change.ErrNameInUse):
		return fail(kerr.DuplicateResource, "%s", err)
	}
	return w.asFailure(err)
}
