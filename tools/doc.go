// Package tools pins the linters in a module of its own, so that what checks
// kaas is no dependency of kaas. `make check` and `make check-long` build and run them:
//
//	staticcheck  honnef.co/go/tools
//	checklocks   gvisor.dev/gvisor, for the lock annotations in comments
//	typecheck    internal/typecheck, for the other systems of make dist
//
// Goroutines and locks: none; there is no code here.
package tools
