//go:build !nofence

package fence

// Enabled is false in builds with the tag nofence.
const Enabled = true
