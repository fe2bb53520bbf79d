package goals

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

// SustainedTime is the least length of a published run of the sustained scenarios.
const SustainedTime = 30 * time.Second

// The settings of a run with sustained scenarios.
const (
	DiskSetting     = "simulatedDisk"
	LoadTimeSetting = "loadTime"
)

// The references of the sustained scenarios.
const (
	LoopSide        = "bare-loop"
	UnsyncedSide    = "kaas-unsynced"
	BaseSide        = "base"
	SyncedKafkaSide = "kafka-synced"
)

// The figures of the sustained scenarios, beside those of the headline.
const (
	RecoveryTime = "time to recover"
	RestartTime  = "time to restart after kill -9"
	TakeoverTime = "time to take over"
	RunLength    = "length of the run"
	Compiling    = "CPU of unsettled JIT compilers"
	Drift        = ", last tenth against the second"
)

// Overloaded is in the note of a figure whose side did not keep up with the offered rate.
const Overloaded = "overloaded"

func (f Figure) overloaded() bool { return strings.Contains(f.Note, Overloaded) }

const ratioTo = ", ratio to "

// RatioTo names the ratio of kaas's figure to that of another side.
func RatioTo(name, side string) string { return name + ratioTo + side }

// ratioTarget holds on every disk. Throughputs have a lower bound, and all else an upper one.
func ratioTarget(scenario, name, side string, bound float64) target {
	t := target{
		scenario: regexp.MustCompile("^" + scenario + "(, .*)?$"),
		name:     RatioTo(name, side),
		bound:    bound,
		atLeast:  name == Throughput,
	}
	t.words = fmt.Sprintf("%s %s × %s in %s", name, t.judge(Figure{}).Target, side, scenario)
	return t
}

func findFigure(lines []Line, scenario, side, name string) Figure {
	for _, l := range lines {
		if l.Scenario == scenario && l.Side == side && l.Name == name {
			return l.Figure
		}
	}
	return Figure{}
}

// checkPublishable refuses a row of a scenario that failed, and one of a sustained load that was too short.
func checkPublishable(l Line) error {
	if l.Verdict == Failed {
		return fmt.Errorf("the newest run of %s failed; run it again, or select another with --commit", l.Scenario)
	}
	kind, _, _ := strings.Cut(l.Scenario, "-")
	if kind != "cloud" && kind != "own" && kind != "readme" {
		return nil
	}
	length, err := time.ParseDuration(l.Settings[LoadTimeSetting])
	if err != nil || length < SustainedTime {
		return fmt.Errorf("the newest run of %s had --load-time %q; publish only runs of %v or more",
			l.Scenario, l.Settings[LoadTimeSetting], SustainedTime)
	}
	if strings.HasSuffix(l.Name, RunLength) && l.Low < SustainedTime.Seconds() {
		return fmt.Errorf("%s filled the volume of %s in %.0f s; use a larger one", l.Side, l.Scenario, l.Low)
	}
	return nil
}
