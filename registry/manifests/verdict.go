package manifests

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"kaas/meta"
	"kaas/registry"
	"kaas/registry/state"
)

// messageBytes is the longest message of a condition. The registry may have many findings.
const messageBytes = 4096

// The reasons of the condition Ready.
const (
	reasonReconciled   = "Reconciled"
	reasonNotLatest    = "NotLatest"
	reasonInvalidSpec  = "InvalidSpec"
	reasonConflict     = "SubjectConflict"
	reasonInvalid      = "InvalidSchema"
	reasonIncompatible = "IncompatibleSchema"
	reasonNoReference  = "ReferenceNotFound"
	reasonNotPermitted = "NotPermitted"
	reasonOff          = "RegistryOff"
	reasonReadOnly     = "RegistryReadOnly"
	reasonUnavailable  = "RegistryUnavailable"
)

// verdict is what became of a manifest.
type verdict struct {
	ready           bool
	reason, message string
	id, version     int32
	// temporary says that the verdict may change although the subject does not.
	temporary bool
}

func invalidSpec(resource *meta.KafkaSchema, err error) verdict {
	if len(resource.Spec.Unresolved) > 0 {
		return verdict{reason: meta.ReasonUnresolved, message: err.Error()}
	}
	return verdict{reason: reasonInvalidSpec, message: err.Error()}
}

func conflictWith(holder *meta.KafkaSchema) verdict {
	return verdict{reason: reasonConflict, message: fmt.Sprintf(
		"the older KafkaSchema %s has the same subject; remove one of the two", holder.Metadata.Name)}
}

func registryOff() verdict {
	return verdict{reason: reasonOff, message: "the schema registry is off; " +
		"start the brokers with --schema-registry, or set schema.registry.listeners"}
}

// verdictOf takes the results of ApplyManifest.
func verdictOf(registered registry.Registered, err error) verdict {
	if err == nil {
		return accepted(registered)
	}
	code := state.CodeStorage
	if refusal, ok := errors.AsType[*registry.Error](err); ok {
		code = refusal.Code
	}
	v := verdict{message: err.Error()}
	switch {
	case errors.Is(err, registry.ErrMissingReference):
		v.reason = reasonNoReference
	case errors.Is(err, registry.ErrReadOnly):
		v.reason = reasonReadOnly
		v.temporary = true
	case code >= state.CodeStorage:
		v.reason = reasonUnavailable
		v.temporary = true
	case code == state.CodeIncompatible:
		v.reason = reasonIncompatible
	case code == state.CodeNotPermitted:
		v.reason = reasonNotPermitted
	case code == state.CodeInvalidSubject:
		v.reason = reasonInvalidSpec
	default:
		v.reason = reasonInvalid
	}
	return v
}

func accepted(r registry.Registered) verdict {
	v := verdict{ready: true, reason: reasonReconciled, id: r.ID, version: r.Version}
	sentences := r.Warnings
	if r.LatestVersion > r.Version {
		v.reason = reasonNotLatest
		sentences = slices.Concat([]string{fmt.Sprintf(
			"The schema is version %d, and is not the latest. Clients that ask for the latest get "+
				"version %d, until the later versions are deleted.", r.Version, r.LatestVersion)}, sentences)
	}
	v.message = strings.Join(sentences, " ")
	return v
}

// applyTo returns a copy of the resource with the status that the verdict calls for, or nil if the
// resource has that status.
func (v verdict) applyTo(resource *meta.KafkaSchema) *meta.KafkaSchema {
	has := resource.Status
	generation := resource.Metadata.Generation
	ready := meta.ReadyCondition(resource)
	wasReady := ready != nil && ready.Status == "True" && has.ObservedGeneration == generation
	if wasReady && v.reason == reasonUnavailable {
		return nil // a failover does not undo a registration
	}
	condition := meta.Condition{Type: meta.ConditionReady, Status: "False", Reason: v.reason, Message: v.message}
	if len(v.message) > messageBytes {
		condition.Message = v.message[:messageBytes] + "..."
	}
	// The stored text must equal this one, or every pass would write it again.
	condition.Message = strings.ToValidUTF8(condition.Message, "")

	next := meta.KafkaSchemaStatus{Subject: resource.KafkaName(), ObservedGeneration: generation}
	switch {
	case v.ready:
		condition.Status = "True"
		next.ID, next.Version = v.id, v.version
	case has.Subject == next.Subject && v.reason != reasonConflict:
		next.ID, next.Version = has.ID, has.Version
	}
	next.Conditions = meta.StampConditions(time.Now(), generation, has.Conditions, []meta.Condition{condition})
	if next.Subject == has.Subject && next.ID == has.ID && next.Version == has.Version &&
		next.ObservedGeneration == has.ObservedGeneration &&
		slices.EqualFunc(next.Conditions, has.Conditions, meta.SameCondition) {
		return nil
	}
	changed := resource.Clone().(*meta.KafkaSchema)
	changed.Status = next
	return changed
}
