package goals

// Busiest is the scenario that shows how many cores one broker can use.
const Busiest = "busiest"

// LargestShare is the part of the broker's CPU time that its busiest goroutine takes, other than an
// event loop and without the journal's write.
const LargestShare = "largest own share of a goroutine"
