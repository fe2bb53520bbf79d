package goals

// The scenarios of share and streams groups.
const (
	SharePerf       = "share-perf"
	ShareHeartbeats = "share-heartbeats"
)

// ToATenth ends the name of a ratio to a group with a tenth of the members or tasks.
const ToATenth = ", ratio to a tenth of the size"
