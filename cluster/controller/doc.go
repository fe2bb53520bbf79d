// Package controller decides which broker should hold which partition. Every broker in cluster
// mode runs a Controller, and the one that holds the controller's Lease is active.
//
// The controller only appends to the assignment log: it declares incarnations Running or Dead, adds
// topics and partitions, and sets Targets. The brokers move the partitions themselves. Each append
// is planned from the newest state and is a compare-and-swap, so two controllers that overlap
// cannot lose data.
//
// The planner does no I/O and reads no clock. docs/dev/controller.md has its rules.
package controller
