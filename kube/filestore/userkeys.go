//go:build linux

package filestore

import (
	"encoding/json"
	"maps"

	"kaas/kube/filestore/yamltext"
	"kaas/meta"
)

// Up to v0.6.0, the reconciler wrote the SCRAM keys of a user's password into its spec, and for a
// read-only file into the journal. Those are laid over the file, whose own keys they have replaced.

// userKeys is spec.authentication.scram of a user whose file does not have it.
type userKeys struct {
	Scram json.RawMessage `json:"scram"`
	// Replaces is a hash of the file's own keys. When those change, they count instead.
	Replaces string `json:"replaces"`
}

// scramOf is a user's spec.authentication.scram as JSON.
func scramOf(object meta.Object) json.RawMessage {
	user, ok := object.(*meta.KafkaUser)
	if !ok {
		return nil
	}
	text, _ := json.Marshal(user.Spec.Authentication["scram"]) // it was decoded from JSON
	return text
}

// overlayKeys gives a user, as its file has it, the keys that are kept for it.
func (p *placement) overlayKeys(object meta.Object) {
	user, ok := object.(*meta.KafkaUser)
	if !ok || p.keys == nil {
		return
	}
	var keys any
	if user.Spec.Authentication["type"] != "scram-sha-512" || hashText(scramOf(user)) != p.keys.Replaces || yamltext.DecodeJSON(p.keys.Scram, &keys) != nil {
		p.keys = nil
		return
	}
	user.Spec.Authentication = maps.Clone(user.Spec.Authentication) // shared with the parsed document
	user.Spec.Authentication["scram"] = keys
}

// keysChange writes all of a user's keys to a file that has become writable.
func keysChange(object meta.Object) []yamltext.Change {
	user, ok := object.(*meta.KafkaUser)
	if !ok || user.Spec.Authentication["scram"] == nil {
		return nil
	}
	return []yamltext.Change{{Key: "spec", Merge: map[string]any{"authentication": map[string]any{"scram": user.Spec.Authentication["scram"]}}}}
}
