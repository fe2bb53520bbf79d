package goals

// PageRuns is the least number of runs of each side that a figure should have.
const PageRuns = 3

// PageParts are the scenarios of the rows, as --rows names them. Each part takes at most 20 minutes.
// The simulated disk comes last, because freeing its memory can stall the machine's own disk.
var PageParts = [][]string{
	{
		"small-requests", "produce-4", "produce-16", "produce-100", "produce-lz4", "produce-zstd",
		"tail-readers", "backlog", "tls-tail", "ack-latency", "disk",
		"busiest", "link-consumers", "link-tls", "link-producers", "link-standby",
	},
	{
		"first-use", "cluster-moves", "cluster-failover", "cluster-idle",
		"mirror-catch-up", "mirror-cpu", "mirror-lag", "bucket-cuts", "bucket-read", "bucket-restore",
	},
	{Jobs},
	{"cluster-topics", "own-takeover"},
	{"readme-own/steady", "readme-own/batches"},
	{"readme-own/wide", "own-producers", "share-perf"},
	{"readme-cloud/steady", "readme-cloud/batches"},
	{"readme-cloud/wide", "cloud-recovery"},
}

// PageRounds are those that a scenario needs for Runs runs, if the default of --rounds gives fewer.
var PageRounds = map[string]int{"busiest": 3, "cluster-failover": 3, "share-perf": 4}
