// Package overload runs every kind of load at once against a broker in a memory cgroup, each far
// above its share of the limit. Its tests need root. make overload runs them.
package overload
