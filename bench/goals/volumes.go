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
	HalfDiskSide    = "half-of-the-disk"
	UnsyncedSide    = "kaas-unsynced"
	AloneSide       = "kaas-without-reader"
	BaseSide        = "base"
	SyncedKafkaSide = "kafka-synced"
)

// The figures of the sustained scenarios, beside those of the headline.
const (
	ReaderRate   = "throughput of the reader"
	RecoveryTime = "time to recover"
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
		atLeast:  name == Throughput || name == ReaderRate,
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

// checkSustained refuses a row of a trial or of a scenario that failed.
func checkSustained(l Line) error {
	if l.Verdict == Failed {
		return fmt.Errorf("the newest run of %s failed; run it again, or select another with --commit", l.Scenario)
	}
	length, err := time.ParseDuration(l.Settings[LoadTimeSetting])
	if err != nil || length < SustainedTime {
		return fmt.Errorf("the newest run of %s had --load-time %q; publish only runs of %v or more",
			l.Scenario, l.Settings[LoadTimeSetting], SustainedTime)
	}
	return nil
}

// volumeRows are the published figures of the sustained scenarios, on any disk, each with the side
// that it is compared with. No row is compared with the base, which differs from run to run.
var volumeRows = []struct{ scenario, name, side string }{
	{"cloud-steady", AckP99, LoopSide},
	{"cloud-wide", AckP50, UnsyncedSide},
	{"cloud-wide", AckP99, UnsyncedSide},
	{"cloud-wide", CPUShare, UnsyncedSide},
	{"cloud-wide", DeviceBytes, LoopSide},
	{"cloud-saturated", Throughput, LoopSide},
	{"cloud-batches", Throughput, LoopSide},
	{"cloud-perf-tool", Throughput, HalfDiskSide},
	{"cloud-backlog", AckP99, ""}, // its reference is cloud-steady
	{"cloud-backlog", ReaderRate, HalfDiskSide},
	{"own-producers", AckP99, ""},
	{"own-producers", CPUShare, ""},
	{"cloud-recovery", RecoveryTime, ""},
	{"own-takeover", TakeoverTime, ""},
}

// volumeReference reports whether a line is published, and the side of its reference.
func volumeReference(l Line) (side string, published bool) {
	scenario, _, _ := strings.Cut(l.Scenario, ", ")
	for _, row := range volumeRows {
		if row.scenario == scenario && row.name == l.Name && l.Side == "kaas" {
			return row.side, true
		}
	}
	return "", strings.HasSuffix(l.Name, Drift)
}

// volumesBlock has the figures of the sustained scenarios that the README lacks, and the drifts.
func volumesBlock(lines []Line) (string, error) {
	cells := [][]string{{"scenario", "figure", "against", "kaas", "reference", "runs", "commit"}}
	var shown []Line
	for _, l := range withoutReadmeFigures(lines) {
		if !strings.HasPrefix(l.Scenario, "cloud-") && !strings.HasPrefix(l.Scenario, "own-") {
			continue
		}
		if err := checkSustained(l); err != nil {
			return "", err
		}
		side, published := volumeReference(l)
		if !published {
			continue
		}
		reference := rangeCell(findFigure(lines, l.Scenario, side, l.Name))
		if reference == "" { // --load-sides can leave it out
			side = ""
		}
		label := headlineResult{headlineRow: headlineRow{name: l.Name}, unit: l.Unit}.label()
		cells = append(cells, []string{
			l.Scenario, label, side, rangeCell(l.Figure), reference, fmt.Sprint(len(l.Values)), l.revision(),
		})
		shown = append(shown, l)
	}
	if len(shown) == 0 {
		return "No run is published.\n", nil
	}
	return markdown(cells, 3, 5) + "\nAll were " + strings.TrimSpace(hostsOf(shown)) + ".\n", nil
}
