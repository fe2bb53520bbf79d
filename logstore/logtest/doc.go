// Package logtest runs a store for the tests of packages that logstore imports, such as recovery
// and retention. A [Harness] stops, kills and opens the store. The functions build batches, append
// them and read them back.
//
// The program does not use it. Tests inside package logstore cannot, because it imports that
// package.
package logtest
