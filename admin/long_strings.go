package admin

import (
	"slices"

	"kaas/auth"
	"kaas/internal/limits"
)

// A manifest or the broker's file can have a longer text than a string of the protocol. One such
// text must not cost the client the rest of a response. So a long value is sent as null, and an
// entry with a long name is left out. No request can carry that name, so the entry has no effect.

func tooLong(texts ...string) bool {
	return slices.ContainsFunc(texts, func(text string) bool {
		return len(text) > limits.StringBytes
	})
}

func valueOrNull(value string) *string {
	if tooLong(value) {
		return nil
	}
	return &value
}

func bindingTooLong(b *auth.Binding) bool {
	return tooLong(b.Principal, b.Host, b.Resource.Name)
}
