// Package audit writes a log line for each admin change and each authorization denial.
//
// Handlers do not call it. Log.Wrap puts it around every API that is not listed as exempt, so a
// new API is audited by default. Lines are never written on an event loop:
//
//   - The lines of a request that changed something are written before its response is sent.
//     They are not rate limited.
//   - Denials, and requests that changed nothing, go through a bounded queue at a bounded rate.
//     What does not fit is counted, and the count is logged.
package audit
