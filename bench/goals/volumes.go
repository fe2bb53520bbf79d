package goals

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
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

// volumesBlock has each target of the sustained scenarios with both of its figures, and the drifts.
func volumesBlock(lines []Line) (string, error) {
	lines = slices.DeleteFunc(slices.Clone(lines), func(l Line) bool {
		return !strings.HasPrefix(l.Scenario, "cloud-") && !strings.HasPrefix(l.Scenario, "own-")
	})
	if len(lines) == 0 {
		return "No run is published.\n", nil
	}
	cells := [][]string{{"scenario", "figure", "against", "kaas", "reference", "ratio", "target", "commit"}}
	for _, l := range lines {
		if err := checkSustained(l); err != nil {
			return "", err
		}
		if strings.HasSuffix(l.Name, Drift) {
			cells = append(cells, []string{l.Scenario, l.Name, "", "", "", medianCell(l.Figure), "", l.revision()})
		}
		if l.Target == "" {
			continue
		}
		name, side, _ := strings.Cut(l.Name, ratioTo)
		ours := findFigure(lines, l.Scenario, "kaas", name)
		label := headlineResult{headlineRow: headlineRow{name: name}, unit: ours.Unit}.label()
		cells = append(cells, []string{
			l.Scenario, label, side, medianCell(ours), medianCell(findFigure(lines, l.Scenario, side, name)),
			cmp.Or(rangeCell(l.Figure), NotMeasured), l.Target + ", " + l.Verdict, l.revision(),
		})
	}
	return markdown(cells, 3, 5) + "\nAll were " + strings.TrimSpace(hostsOf(lines)) + ".\n", nil
}
