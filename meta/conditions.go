package meta

import (
	"log/slog"
	"time"
)

// Reasons of Ready=False that several kinds have.
const (
	// ReasonOutsidePrefixes is for what kubernetes.namespace.prefixes refuses. For a user's ACL it
	// begins the first entry of spec.unresolved, followed by ": ".
	ReasonOutsidePrefixes = "OutsidePrefixes"
	// ReasonUnresolved is for a spec with entries in spec.unresolved.
	ReasonUnresolved = "UnresolvedField"
)

// StampConditions carries over conditions of other writers and the transition
// times of conditions whose status did not change.
func StampConditions(now time.Time, generation int64, old, next []Condition) []Condition {
	now = now.UTC().Truncate(time.Second)
	for i := range next {
		condition := &next[i]
		condition.ObservedGeneration = generation
		condition.LastTransitionTime = now
		if before := FindCondition(old, condition.Type); before != nil && before.Status == condition.Status && !before.LastTransitionTime.IsZero() {
			condition.LastTransitionTime = before.LastTransitionTime
		}
	}
	for _, before := range old {
		if FindCondition(next, before.Type) == nil {
			next = append(next, before)
		}
	}
	return next
}

// SameCondition reports whether two conditions are equal.
func SameCondition(a, b Condition) bool {
	sameTime := a.LastTransitionTime.Equal(b.LastTransitionTime)
	a.LastTransitionTime = b.LastTransitionTime // two time.Time may be one moment and yet differ by ==
	return sameTime && a == b
}

// LogReady logs that a spec is refused for a new reason, or that it is in force again.
func LogReady(logger *slog.Logger, resource string, before, after []Condition) {
	old, now := FindCondition(before, ConditionReady), FindCondition(after, ConditionReady)
	switch {
	case now == nil || old != nil && old.Reason == now.Reason && old.Message == now.Message:
	case now.Status == "False":
		logger.Warn("a resource is refused; its last accepted spec, if any, stays in effect", "resource", resource, "reason", now.Reason, "message", now.Message)
	case old != nil && old.Status == "False":
		logger.Info("a resource is in effect again", "resource", resource)
	}
}

// Reconciled returns the conditions of a resource that is in force as it is written.
func Reconciled() []Condition {
	return []Condition{{Type: ConditionReady, Status: "True", Reason: "Reconciled"}}
}
