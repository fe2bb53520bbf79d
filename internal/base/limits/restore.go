package limits

import "time"

const (
	// RestoreDownloads is how many objects a restore reads at once. One connection to S3 carries
	// less than 100 MB/s, and a pack costs a round trip.
	RestoreDownloads = 16
	// RestoreQuietIntervals is for how many intervals a bucket must have had no new cut before a restore
	// claims it, and RestoreQuietTime the least of that time. A round can take longer than its interval.
	RestoreQuietIntervals = 3
	RestoreQuietTime      = 2 * time.Second
	// RestoreMaxQuietTime keeps a long interval from delaying a recovery.
	RestoreMaxQuietTime = time.Minute
	// RestoreQuietPolls is how often the bucket is listed in that time.
	RestoreQuietPolls = 10
	// RestoreEpochSkip is the least by which a restore raises a leader epoch: more than a day of
	// failovers. RestoreEpochReserve is what it leaves of the range for later ones.
	RestoreEpochSkip    = 100_000
	RestoreEpochReserve = 1 << 24
	// RestoreListPause is the pause between two cuts at which --list begins a new line.
	RestoreListPause = 10 * time.Minute
	// RestoreKubernetesWait bounds the first lists of resources.
	RestoreKubernetesWait = time.Minute
	// RestoreKubernetesWriters is how many resources are created at once.
	RestoreKubernetesWriters = 8
)
