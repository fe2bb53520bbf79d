// Package logscan verifies the batches of a .log file in constant memory, and finds the intact
// batches after damage. kaas doctor and the log store's scrub use it. It only reads.
package logscan
