package goals

// SharePerf is the scenario of share groups.
const SharePerf = "share-perf"
