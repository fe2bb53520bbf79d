package commit

import "time"

const (
	// MaxEntryBytes is the largest commit that uses the journal. Above it, the copy into the block
	// delays the other logs of the round for too long on any volume.
	MaxEntryBytes = 256 << 10
	// maxBreakEvenBytes always holds on a network volume, where a sync takes several requests and the
	// model mistakes round trips for a lack of bandwidth. Logs that left the journal after a stall
	// would commit so slowly that their commits stayed too large to return.
	maxBreakEvenBytes = MaxEntryBytes * 3 / 4
	// Batches above largeBatchBytes are written once on any volume, so that users can plan with it.
	largeBatchBytes = 48 << 10
	// minSyncBytes is about twice what a sync writes besides the batches.
	minSyncBytes = 24 << 10
	// minSyncCost is the CPU time of a sync, which no volume saves.
	minSyncCost = 200 * time.Microsecond
	// assumedSyncCost holds until the cost has been measured.
	assumedSyncCost = 2 * minSyncCost
	// Waves pay on a volume that takes slowWrite or longer for a large batch. On a faster one the
	// CPU is the limit, and a wave leaves it idle while it waits for its last log.
	slowWrite = 4 * minSyncCost
	// A wave takes in appends for waveLatencies times the latency, which is a few times as long as
	// the commit that it saves.
	waveLatencies = 12
	// From manyLogs on, their inodes make a commit of the file system longer than its round trips.
	manyLogs = 128
	// Producers wait for the pause between two waves of rolls, so it is short.
	rollRestPerLog = 50 * time.Microsecond
	maxRollRest    = 50 * time.Millisecond
)

func (e Estimate) syncCost() time.Duration {
	if e.SyncCost == 0 {
		return assumedSyncCost
	}
	return max(e.SyncCost, minSyncCost)
}

// BreakEvenBytes is the size of a commit whose second write, which the journal causes, takes the
// volume as long as a sync of the log's file does. A sync costs operations, and round trips that
// serve all logs that commit at the same time.
func (e Estimate) BreakEvenBytes(logs int) int64 {
	if e.BytesPerSecond == 0 {
		return maxBreakEvenBytes
	}
	roundTrips := (syncRoundTrips - 1) * e.Latency / time.Duration(max(logs, 1))
	return min(max(e.bytesIn(max(e.syncCost(), roundTrips)), minSyncBytes), maxBreakEvenBytes)
}

// PrefersWaves reports whether logs that commit in their own files should do so together.
func (e Estimate) PrefersWaves() bool { return e.Latency+e.timeOf(largeBatchBytes) >= slowWrite }

// WaveTime is for how long a wave takes in more appends, if they keep arriving.
func (e Estimate) WaveTime() time.Duration { return waveLatencies * e.Latency }

// GathersRolls reports whether logs with new files should commit together, among so many busy ones.
func (e Estimate) GathersRolls(logs int) bool { return logs >= manyLogs && e.PrefersWaves() }

// rollRest is the pause after such a commit.
func rollRest(took time.Duration, logs int) time.Duration {
	return min(restFactor*took, time.Duration(logs)*rollRestPerLog, maxRollRest)
}

// addToMeanBatch adds a batch to a moving mean. One very large batch changes it little.
func addToMeanBatch(mean int32, bytes int) int32 {
	return mean + (int32(min(bytes, 2*largeBatchBytes))-mean)/4
}

// routeChooser chooses between the journal and the own files for the commits of one log.
//
// It goes by means, and returns to the journal only well below the bounds. A small commit among
// large ones gains nothing from the journal, because the next sync writes its bytes again.
type routeChooser struct {
	meanBytes                  int32
	largeCommits, largeBatches bool
}

// Committed notes the size of a commit.
func (r *routeChooser) Committed(bytes int64) {
	r.meanBytes += (int32(min(bytes, 2*MaxEntryBytes)) - r.meanBytes) / 4
}

// OwnFiles reports whether a commit of so many bytes syncs the log's own files.
func (r *routeChooser) OwnFiles(bytes int64, meanBatchBytes int32, breakEvenBytes int64) bool {
	r.largeCommits = exceeds(int64(r.meanBytes), breakEvenBytes, r.largeCommits)
	r.largeBatches = exceeds(int64(meanBatchBytes), largeBatchBytes, r.largeBatches)
	return r.UsuallyOwnFiles() || bytes > MaxEntryBytes
}

// UsuallyOwnFiles reports whether the means kept the log's last commit out of the journal.
func (r *routeChooser) UsuallyOwnFiles() bool { return r.largeCommits || r.largeBatches }

func exceeds(value, bound int64, exceeded bool) bool {
	if exceeded {
		bound = bound * 2 / 3
	}
	return value > bound
}
