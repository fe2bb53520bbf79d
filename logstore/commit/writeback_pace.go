package commit

import (
	"math/bits"
	"time"
)

const (
	// A slice takes the volume sliceLatencies times its latency. A commit that meets one is
	// delayed by that much, and shorter ones would leave the volume idle between them.
	sliceLatencies = 2
	// On a fast volume, shorter slices would cost a tenth more CPU.
	minSliceTime  = 1500 * time.Microsecond
	sliceUnit     = 64 << 10
	minSliceBytes = 2 * sliceUnit
	maxSliceBytes = 2 << 20
	// Between merged rounds, a part of a slice is already worth a write.
	gapsPerSlice = 4
	// assumedSliceBytes holds until the volume has been measured.
	assumedSliceBytes = 256 << 10

	// The write-back of a half aims to end when the other half is dueShare full.
	dueShare = 0.75
	// Its growth ends when the other half is lastGrowthShare full.
	lastGrowthShare = 0.85
	// maxSlices are in flight when it is a third of its work late.
	maxSlices = 32
	// On time, it pauses restFactor times as long as a step took, so that a commit that met one
	// step does not meet the next.
	restFactor = 2
	maxRest    = 10 * time.Millisecond

	// A batch of chores is followed by choreRestFactor times its duration. A commit of the file
	// system grows with the logs that are appended to, so with few of them the pause is short.
	choreRestFactor = 6
	choreRestPerLog = 500 * time.Microsecond
	maxChoreRest    = 500 * time.Millisecond

	// Each turn of the journal costs a commit of the file system, and a sync for each log. A half
	// is large enough when they are rare, by time or by bytes.
	turnTime        = 500 * time.Millisecond
	turnTimePerLog  = 100 * time.Millisecond
	maxTurnTime     = 10 * time.Second
	turnBytes       = 4 << 20
	turnBytesPerLog = 1 << 20
	// Growing writes zeros, which a short burst would never use. So beyond these sizes, a half at
	// most doubles with each turn.
	atOnceBytes       = 2 << 20
	atOnceBytesPerLog = 64 << 10
)

// SliceBytes is how much background work may be ahead of a commit in the volume's queue.
func (e Estimate) SliceBytes() int64 {
	if e.BytesPerSecond == 0 || e.Latency == 0 {
		return assumedSliceBytes
	}
	bytes := (e.bytesIn(max(sliceLatencies*e.Latency, minSliceTime)) + sliceUnit/2) / sliceUnit * sliceUnit
	return min(max(bytes, minSliceBytes), maxSliceBytes)
}

// ReadBytes is how much the readers of backlogs may have in the volume's queue. Beside large commits
// they get as much as those, or they could never catch up.
func (e Estimate) ReadBytes() int64 { return max(e.SliceBytes(), e.CommitBytes/sliceUnit*sliceUnit) }

// GapBytes is the slice for the gap between two merged rounds.
func (e Estimate) GapBytes() int64 { return e.SliceBytes() / gapsPerSlice }

// backgroundStep is the next piece of background work.
type backgroundStep struct {
	Slices int // how many may be in flight
	late   bool
}

// Rest is the pause after a step that took so long.
func (s backgroundStep) Rest(took time.Duration) time.Duration {
	if s.late {
		return 0
	}
	return min(restFactor*took, maxRest)
}

// halfStep paces the write-back of a half. done is the finished fraction of that work, and filled
// the used fraction of the other half. A late write-back takes more and more of the volume, which
// slows the commits down until both keep pace.
func halfStep(done, filled float64) backgroundStep {
	late := filled/dueShare - done
	if late <= 0 {
		return backgroundStep{Slices: 1}
	}
	return backgroundStep{Slices: min(1+int(3*late*maxSlices), maxSlices), late: true}
}

// earlyStep paces the early write-back of a log that has so many slices in the page cache only.
// inGap says that the volume is idle until the producers are back.
func earlyStep(slices int64, inGap bool) backgroundStep {
	if inGap {
		return backgroundStep{Slices: int(min(slices+1, maxSlices)), late: true}
	}
	return backgroundStep{Slices: int(min(max(slices/2, 1), maxSlices)), late: slices >= 2}
}

// choreRest is the pause after a batch of chores, while so many logs are appended to.
func choreRest(took time.Duration, logs int) time.Duration {
	return min(choreRestFactor*took, time.Duration(logs)*choreRestPerLog, maxChoreRest)
}

// halfBytesFor is how large a half of the journal should be, if so many logs wrote bytes to it in a
// time. It is a power of two, so that small changes of the load do not grow the journal.
func halfBytesFor(logs int, bytes int64, took time.Duration) int64 {
	lasts := min(turnTime+time.Duration(logs)*turnTimePerLog, maxTurnTime)
	byTime := float64(bytes) * lasts.Seconds() / max(took, time.Millisecond).Seconds()
	wanted := max(min(int64(byTime), turnBytes+int64(logs)*turnBytesPerLog), 1)
	wanted = min(wanted, max(2*bytes, atOnceBytes, int64(logs)*atOnceBytesPerLog))
	return 1 << bits.Len64(uint64(wanted-1))
}

// growthStep paces the zeros that grow a free half. They never take more than one slice, and end
// early rather than make the commits wait for the half.
func growthStep(done, filled float64) (step backgroundStep, goOn bool) {
	return backgroundStep{Slices: 1, late: halfStep(done, filled).late}, filled < lastGrowthShare
}

// fullSpeedStep is the step for a volume without commits.
func fullSpeedStep() backgroundStep { return backgroundStep{Slices: maxSlices, late: true} }
