//go:build nofence

package volume

// FenceEnabled is false in this build, which loses acknowledged records. The fault harness uses it to
// show that it finds such losses.
const FenceEnabled = false
