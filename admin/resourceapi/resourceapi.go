// Package resourceapi has the messages with which kaas diff and kaas apply read and write a
// broker's resources. They travel as calls of codec/extension, and any broker of a cluster answers.
package resourceapi

import (
	"encoding/json"

	"kaas/codec/extension"
	"kaas/kube/rules"
	"kaas/meta"
)

// List is the question of extension.ListResources.
type List struct {
	Kind meta.Kind `json:"kind"`
	// Names, if any, are the only values of metadata.name to return.
	Names []string `json:"names,omitempty"`
	// After is the Next of the previous page.
	After string `json:"after,omitempty"`
}

// In a cluster, a resource of another namespace than the cluster's has the name NAMESPACE/NAME, in
// lists and in changes. The metadata.namespace of a manifest is ignored. Its brokers may not read
// Secrets, so they list none and refuse to write one.

// Page is the result of extension.ListResources.
type Page struct {
	// Objects are those that the caller may describe, with their status, sorted by name. They have no
	// passwords and no keys of passwords, and a Secret has only its metadata. A KafkaBrokerConfig lacks
	// its sensitive keys, and a user its quotas unless the caller may describe those.
	Objects []json.RawMessage `json:"objects"`
	// Next is empty on the last page.
	Next string `json:"next,omitempty"`
}

// Write is the question of extension.WriteResources. Each change succeeds or fails alone.
//
// Prunes come first, then Secrets, updates and creations, and each is judged as the earlier ones
// would leave the resources. So a dry run must have a resource in the same call as the prune that frees
// its name in Kafka, and a user in the same call as its new Secret.
type Write struct {
	// Set is the name of the set of manifests. It adopts the resources of no set that it writes.
	// Without one, nothing can be pruned.
	Set string `json:"set"`
	// TakeOver names another set, whose resources become this one's when they are written.
	TakeOver string `json:"takeOver,omitempty"`
	// DryRun makes every check and writes nothing. It does not ask Kubernetes' admission policies.
	DryRun    bool     `json:"dryRun,omitempty"`
	TimeoutMs int32    `json:"timeoutMs"`
	Changes   []Change `json:"changes"`
}

// Change creates, replaces or prunes one resource.
type Change struct {
	Kind meta.Kind `json:"kind"`
	Name string    `json:"name"`
	// ResourceVersion is that of the listed resource, or empty for a creation. The change is refused
	// with Conflict if the resource is no longer the one that was compared. A list gives a version
	// that a new status does not change, so after a Conflict the caller must list and compare again.
	ResourceVersion string `json:"resourceVersion,omitempty"`
	// Object is the manifest, without a status. rules.Facts.Merge says what the broker keeps because it
	// is not the manifest's, such as a topic's id and a user's password.
	//
	// Annotations below kaas.io/ and the labels that kaas sets are ignored in a manifest. It is
	// refused if it asks for a topic id or has a quota override.
	Object json.RawMessage `json:"object,omitempty"`
	// Prune deletes the resource, and needs ResourceVersion. A topic goes to the trash.
	Prune bool `json:"prune,omitempty"`
}

// Written is the result of extension.WriteResources, in the order of the changes.
type Written struct {
	Results []Result `json:"results"`
}

// Result says what became of a change, or with DryRun what would.
type Result struct {
	Error    *extension.Error `json:"error,omitempty"`
	Conflict bool             `json:"conflict,omitempty"`
	// Unchanged is set if the broker has all that the manifest says. Only the broker can tell that of a
	// manifest with a password or keys.
	Unchanged bool `json:"unchanged,omitempty"`
	// Restored is set if a topic comes back from the trash, and holds its manifest from there.
	Restored json.RawMessage `json:"restored,omitempty"`
	// After is the resource that a dry run would store in place of another, as a list shows it.
	After   json.RawMessage `json:"after,omitempty"`
	Effects []rules.Effect  `json:"effects,omitempty"`
	// Generation is the one that the status must have observed for its Ready condition to count.
	Generation int64 `json:"generation,omitempty"`
}
