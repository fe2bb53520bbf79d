package goals

// FirstUse is the scenario of a broker that a test starts.
const FirstUse = "first-use"

// Its figures.
const (
	FirstReadTime     = "exec to a first record read by a group"
	FirstReadMemory   = "resident memory at the first read"
	FirstCommitTime   = "exec to a first committed transaction"
	FirstCommitMemory = "resident memory at the first commit"
)
