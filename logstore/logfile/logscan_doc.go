package logfile

// MERGED logscan verifies the batches of a .log file in constant memory, and finds the intact
// batches after damage. Recovery, the scrub and kaas doctor use it. It only reads.
