// Package rules decides whether a change of a resource is allowed, and names its effects.
//
// A change is the resource before and after. Kafka's admin requests, auto-creation, the
// reconcilers, kaas validate, kaas diff and kaas apply all ask Decide, so they cannot disagree. It
// does no I/O and starts no goroutine: what it needs to know besides the change is in Facts.
//
// To add a rule, write its function in the file of the kind, and give it a row in refusal.go. If
// Apache Kafka has its own code or text for it, add a row to admin/refusals.go too.
//
// Rights, policies and memory are no rules. They depend on the caller or on the moment, so the
// writer in admin/change checks them.
package rules
