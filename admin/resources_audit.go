package admin

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/admin/change"
	"kaas/admin/resourceapi"
	"kaas/codec/extension"
	"kaas/kube/rules"
	"kaas/meta"
)

// audit logs a change, or an attempt at one.
func (w *manifestCall) audit(c *resourceapi.Change, e *change.Edit, problem *extension.Error) {
	if w.Audit == nil || e.Unchanged() && problem == nil {
		return
	}
	entry := map[string]any{"kind": string(c.Kind), "name": c.Name, "set": w.call.Set, "action": actionOf(c, e)}
	log, result := w.Audit.Change, "NONE"
	if problem != nil {
		result = kerr.TypedErrorForCode(problem.Code).Message
	} else {
		describeChange(e.Change, entry)
	}
	if w.call.DryRun {
		entry["validateOnly"] = true
	}
	if !e.Written && result != kerr.RequestTimedOut.Message { // a write that timed out may have been made
		log = w.Audit.RefusedChange
	}
	session := w.request.Session
	log(session.Principal, session.RemoteHost, session.Listener, "WriteResources", entry, result)
}

func actionOf(c *resourceapi.Change, e *change.Edit) string {
	switch {
	case c.Prune:
		return "prune"
	case e.Trashed != nil:
		return "restore"
	case c.ResourceVersion == "":
		return "create"
	}
	return "update"
}

// describeChange adds what an accepted change says. It leaves out the text of a schema, and the values of
// a broker's keys, because a URL may hold a password.
func describeChange(c rules.Change, entry map[string]any) {
	entry["kafkaName"] = meta.ClaimedName(c.Object())
	if c.After == nil {
		return
	}
	shown := withoutSecrets(c.After)
	switch o := shown.(type) {
	case *meta.Secret:
		return
	case *meta.KafkaSchema:
		o.Spec.Schema = ""
	case *meta.KafkaBrokerConfig:
		have, want := rules.ValuesOf(c.Before), rules.ValuesOf(c.After)
		entry["changedKeys"] = slices.Sorted(maps.Keys(rules.ValueChange(have, want)))
		return
	}
	spec, _ := json.Marshal(meta.PartsOf(shown).Spec) // it was decoded from JSON
	entry["spec"] = string(spec)
}
