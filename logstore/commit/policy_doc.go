package commit

// MERGED policy makes the decisions of the commit pipeline: what a volume can do (Model), whether
// a commit uses the journal (Route), when a round starts (Spacer), how fast the write-back goes
// (Step) and how large the journal is (HalfBytes).
//
// It does no I/O, reads no clock, and has no goroutine and no lock. Callers pass the time, as a
// duration since any fixed moment, so tests run it against a simulated volume.
