// Package power cuts the power of a real ext4 or XFS below a running broker, and fails its writes.
// Its tests need root. make power runs them on this kernel, and make kernels on Debian's.
package power
