// Package volumecheck tests whether a volume gives what several brokers need in order to share it, and
// estimates what it can carry. It is behind `kaas doctor volume`.
//
// The checks run in a temporary directory on the volume and see it from one client or two. They find a missing operation or an unsuitable
// mount. They cannot prove that a server keeps synced data through a power failure.
package volumecheck
