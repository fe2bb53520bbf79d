// Package power cuts the power of a real ext4 or XFS below a running broker. Its tests need root;
// make power runs them.
package power
