// Package partdir decides what a partition's directory holds. Inspect returns a Plan and changes
// nothing. Recovery carries the plan out; takeover, doctor and backup read the log by it.
// docs/dev/formats/operations.md has the rules.
//
// It owns no goroutines and no locks.
package partdir

// RepairAdvice is the remedy for damaged records. Replacing or truncating the file would lose intact ones.
const RepairAdvice = "stop all brokers and run kaas doctor --repair, with --from BACKUP if you have a backup"
