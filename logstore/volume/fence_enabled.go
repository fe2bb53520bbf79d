//go:build !nofence

package volume

// FenceEnabled is false in builds with the tag nofence.
const FenceEnabled = true
