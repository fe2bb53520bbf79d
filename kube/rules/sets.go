package rules

import (
	"slices"
	"strings"

	"kaas/meta"
)

// setRules are checked first, for every kind.
var setRules = []rule{isOfItsSet, mayBePruned}

// SetOf returns the set that owns a resource, or "".
func SetOf(object meta.Object) string { return object.Meta().Annotations[meta.SetAnnotation] }

// mayTake reports whether an apply may write what has this owner.
func (c Change) mayTake(owner string) bool {
	return owner == "" || owner == c.Set || owner == c.TakeOver
}

func isOfItsSet(d *decision) *Refusal {
	if d.Source != Apply || d.Before == nil {
		return nil
	}
	switch owner := SetOf(d.Before); {
	case d.After == nil && owner == "":
		return &Refusal{Rule: OfNoSet}
	case d.After == nil && owner != d.Set, !d.mayTake(owner):
		return &Refusal{Rule: OfOtherSet, Other: owner}
	}
	return nil
}

func mayBePruned(d *decision) *Refusal {
	if d.Source != Apply || d.After != nil {
		return nil
	}
	if mark := PruneMark(d.Before); mark != "" {
		return &Refusal{Rule: MarkedToStay, Other: mark}
	}
	return nil
}

// The marks by which Argo CD, Flux and Helm keep a resource whose manifest is gone.
const (
	argoCDOptions = "argocd.argoproj.io/sync-options"
	fluxPrune     = "kustomize.toolkit.fluxcd.io/prune"
	helmPolicy    = "helm.sh/resource-policy"
)

// PruneMark returns the annotation or label that protects a resource from pruning, or "".
func PruneMark(object meta.Object) string {
	m := object.Meta()
	options := strings.Split(strings.ToLower(strings.ReplaceAll(m.Annotations[argoCDOptions], " ", "")), ",")
	switch {
	case slices.Contains(options, "prune=false") || slices.Contains(options, "prune=confirm"):
		return argoCDOptions
	case strings.EqualFold(m.Annotations[fluxPrune], "disabled") || strings.EqualFold(m.Labels[fluxPrune], "disabled"):
		return fluxPrune
	case m.Annotations[helmPolicy] == "keep":
		return helmPolicy
	}
	return ""
}

// IsPrunable leaves out the topics that a broker needs. No set adopts them.
func IsPrunable(object meta.Object) bool {
	topic, ok := object.(*meta.KafkaTopic)
	return !ok || !topic.Internal() && !meta.IsInternalTopicName(topic.ClaimedName())
}
