package manifests

import (
	"kaas/registry"
	"kaas/registry/state"
)

// BuiltIn is the Registry of a broker.
type BuiltIn struct {
	*registry.Service
	Log registry.Log
}

// revision is what an image has on one subject. Images share all that has not changed, so equal
// pointers mean equal content.
type revision struct {
	versions state.Subject
	own      *state.Config
	config   state.Config
	mode     state.Mode
	// unacceptedLosses stop all registrations.
	unacceptedLosses int64
}

// Revision implements Registry.
func (b BuiltIn) Revision(subject string) any {
	image := b.Log.Image()
	subject = image.Resolve(subject)
	return revision{
		versions: image.Subject(subject), own: image.OwnConfig(subject), config: image.Config(subject),
		mode: image.Mode(subject), unacceptedLosses: image.Counts().Unaccepted,
	}
}
