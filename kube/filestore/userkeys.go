//go:build linux

package filestore

import (
	"context"
	"encoding/json"
	"maps"

	"kaas/meta"
)

// The reconciler writes the SCRAM keys of a user's password into its spec. When the file is
// read-only they are kept in the journal and laid over what the file says.

// userKeys is spec.authentication.scram of a user whose file does not have it.
type userKeys struct {
	Scram json.RawMessage `json:"scram"`
	// Replaces is a hash of the file's own keys. When those change, they count instead.
	Replaces string `json:"replaces"`
}

var _ meta.UserKeyStore = (*Store)(nil)

// UpdateUserKeys implements meta.UserKeyStore.
func (s *Store) UpdateUserKeys(ctx context.Context, user *meta.KafkaUser) (meta.Object, error) {
	patch := func(current meta.Object) (map[string]any, error) {
		want, err := objectTree(user)
		if err != nil {
			return nil, err
		}
		keys := treeAt(want, "spec", "authentication")["scram"]
		return map[string]any{"spec": map[string]any{"authentication": map[string]any{"scram": keys}}}, nil
	}
	return s.one(ctx, &fileWrite{key: keyOf(user), op: writeChange, version: user.Metadata.ResourceVersion, patchFor: patch, derived: true})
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

// noteKeys remembers the keys of a change that did not go into the file, and forgets them
// after one that did.
// +checklocks:s.writeMu
func (s *Store) noteKeys(change *fileChange) {
	key := keyOf(change.object)
	place := s.places[key]
	if place.keys = nil; change.path == "" {
		place.keys = &userKeys{Scram: scramOf(change.object), Replaces: hashText(scramOf(s.toApply(key, place.path).parsed))}
	}
}

// overlayKeys gives a user, as its file has it, the keys that are kept for it.
func (p *placement) overlayKeys(object meta.Object) {
	user, ok := object.(*meta.KafkaUser)
	if !ok || p.keys == nil {
		return
	}
	var keys any
	if user.Spec.Authentication["type"] != "scram-sha-512" || hashText(scramOf(user)) != p.keys.Replaces || decodeJSON(p.keys.Scram, &keys) != nil {
		p.keys = nil
		return
	}
	user.Spec.Authentication = maps.Clone(user.Spec.Authentication) // shared with the parsed document
	user.Spec.Authentication["scram"] = keys
}

// keysChange writes all of a user's keys to a file that has become writable.
func keysChange(object meta.Object) []blockChange {
	user, ok := object.(*meta.KafkaUser)
	if !ok || user.Spec.Authentication["scram"] == nil {
		return nil
	}
	return []blockChange{{key: "spec", merge: map[string]any{"authentication": map[string]any{"scram": user.Spec.Authentication["scram"]}}}}
}
