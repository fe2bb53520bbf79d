package rules

import "kaas/meta"

// SetAnnotation names the set of manifests that owns a resource. Only that set can change or prune it.
const SetAnnotation = "kaas.io/created-by-set"

// SetOf returns the set that owns a resource, or "".
func SetOf(object meta.Object) string { return object.Meta().Annotations[SetAnnotation] }
