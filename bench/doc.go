// Package bench has the benchmark scenarios (scn_*.go), the comparison with another broker, the
// profile for builds, and the regression guard (guard*.go). cmd/kaas-bench mounts Command as
// `kaas bench`. It measures a kaas binary from outside, and shares no broker code.
//
// Its packages are:
//
//   - driver, which sends prepared requests;
//   - generator, which has the two commands that kaas itself runs, bench load and bench frames;
//   - jobs, which has the everyday jobs that are timed with a real client;
//   - rig, which runs and measures processes;
//   - goals, which has the format of the results, their targets and their tables.
//
// A scenario may run one load beside another, and waits for it. When it takes too long or a signal
// interrupts it, a context's goroutine kills its child processes; see within. The locks children.mu
// and contender.mu are never held together or while calling out.
package bench
