package goals

import (
	"regexp"
)

// target is a bound on the median of some rows.
type target struct {
	words    string
	scenario *regexp.Regexp
	name     string
	bound    float64
	atLeast  bool // the bound is a lower one
}

// targets are all that are in force. An entry here is all that a new one needs.
var targets = []target{
	ratioTarget("cloud-steady", AckP99, LoopSide, 2),
	ratioTarget("cloud-wide", AckP50, UnsyncedSide, 3),
	ratioTarget("cloud-wide", DeviceBytes, LoopSide, 1.25),
	// The base of these is e7d57c8c.
	ratioTarget("cloud-recovery", RecoveryTime, BaseSide, 1.5),
	ratioTarget("own-takeover", TakeoverTime, BaseSide, 1.5),
	ratioTarget(FirstUse, FirstReadTime, "kafka", 0.05),
	ratioTarget(FirstUse, FirstCommitTime, "kafka", 0.05),
	ratioTarget(FirstUse, FirstReadMemory, "kafka", 0.15),
	ratioTarget(FirstUse, FirstCommitMemory, "kafka", 0.15),
	ratioTarget(LinkConsumers, Throughput, TunedKafkaSide, 1),
	ratioTarget(MirrorCatchUp, Throughput, ProduceSide, 0.8),
	ratioTarget(MirrorCPU, CPUPerGB, MirrorMakerSide, 0.25),
	ratioTarget(MirrorMemory, MirrorPeakMemory, SmallBacklogSide, 1.1),
	{
		words:    "time to recover ≤ 4 s in cloud-recovery",
		scenario: regexp.MustCompile("^cloud-recovery$"),
		name:     RecoveryTime,
		bound:    4,
	},
	{
		words:    "time to restart after kill -9 ≤ 2 s in cloud-recovery",
		scenario: regexp.MustCompile("^cloud-recovery$"),
		name:     RestartTime,
		bound:    2,
	},
	{
		// That allows 16 cores.
		words:    "no goroutine but an event loop takes more than 6 % of the CPU time",
		scenario: regexp.MustCompile("^" + Busiest + "(, .*)?$"),
		name:     LargestShare,
		bound:    6,
	},
	{
		// One connection to a tuned source reached that. The round trip bounds it, not the machine.
		words:    "throughput ≥ 84 MB/s in " + LinkStandby,
		scenario: regexp.MustCompile("^" + LinkStandby + "(, .*)?$"),
		name:     Throughput,
		bound:    84,
		atLeast:  true,
	},
	{
		words:    "lag p99 ≤ 1,000 ms in " + MirrorLag,
		scenario: regexp.MustCompile("^" + MirrorLag + "$"),
		name:     LagP99,
		bound:    1000,
	},
}

func (t target) covers(f Figure) bool {
	return f.Side == "kaas" && f.Name == t.name && t.scenario.MatchString(f.Scenario)
}

func (t target) judge(f Figure) Figure {
	sign, met := "≤ ", f.Median <= t.bound
	if t.atLeast {
		sign, met = "≥ ", f.Median >= t.bound
	}
	f.Target = sign + Short(t.bound)
	switch {
	case len(f.Values) == 0:
		f.Verdict = NotMeasured
	case met && !f.overloaded():
		f.Verdict = Met
	default:
		f.Verdict = Missed
	}
	return f
}

// Judged returns the figure with the target that is in force for it, and with its verdict.
// A stored figure loses a target that is no longer in force.
func (f Figure) Judged() Figure {
	for _, t := range targets {
		if t.covers(f) {
			return t.judge(f)
		}
	}
	f.Target = ""
	if f.Verdict == Met || f.Verdict == Missed {
		f.Verdict = ""
	}
	return f
}
