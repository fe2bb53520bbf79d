package bench

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"kaas/bench/goals"
	"kaas/bench/rig"
	"kaas/internal/testkit/clouddisk"
)

// volumeOptions are the flags of the sustained scenarios.
type volumeOptions struct {
	Disk     clouddisk.Config
	LoadTime time.Duration
	SoakTime time.Duration
	Runs     int // of each side
	Base     string
	Sides    []string // empty: the usual ones of each scenario
}

func (v *volumeOptions) addFlags(command *cobra.Command) {
	v.Disk = clouddisk.Baseline()
	flags, d := command.Flags(), &v.Disk
	flags.StringVar(&d.FileSystem, "disk-fs", d.FileSystem, "file system of the simulated cloud disk: ext4 or xfs")
	flags.Float64Var(&d.MegabytesPerSecond, "disk-rate", d.MegabytesPerSecond, "bandwidth of the simulated disk, in MB/s")
	flags.Float64Var(&d.OperationsPerSecond, "disk-iops", d.OperationsPerSecond, "operations per second of the simulated disk")
	flags.DurationVar(&d.Latency, "disk-latency", d.Latency, "latency of each operation of the simulated disk")
	flags.Int64Var(&d.Megabytes, "disk-megabytes", d.Megabytes, "size of the simulated disk, which is held in memory")
	flags.DurationVar(&v.LoadTime, "load-time", goals.SustainedTime, "length of one run in the cloud-*, own-* and readme-* scenarios")
	flags.IntVar(&v.Runs, "load-runs", 1, "runs of each side in the cloud-*, own-* and readme-* scenarios; with --rows page, the default is 3")
	flags.DurationVar(&v.SoakTime, "soak-time", 30*time.Minute, "length of cloud-soak")
	flags.StringVar(&v.Base, "base", filepath.Join("bin", "base", "kaas"), "kaas binary that the cloud-*, own-* and readme-* scenarios run as the side base")
	flags.StringSliceVar(&v.Sides, "load-sides", nil,
		"sides of the cloud-*, own-* and readme-* scenarios, such as base,kaas; empty runs the usual ones")
}

func (v volumeOptions) check() error {
	switch {
	case v.LoadTime < time.Second || v.LoadTime > time.Hour:
		return fmt.Errorf("--load-time %v: allowed is 1s to 1h", v.LoadTime)
	case v.SoakTime < 10*time.Second || v.SoakTime > 24*time.Hour:
		return fmt.Errorf("--soak-time %v: allowed is 10s to 24h", v.SoakTime)
	case v.Runs < 1 || v.Runs > 100:
		return fmt.Errorf("--load-runs %d: allowed is 1 to 100", v.Runs)
	}
	if err := v.Disk.Validate(); err != nil {
		return fmt.Errorf("the --disk-* flags: %w", err)
	}
	return nil
}

func (v volumeOptions) needsBase(scenario string) bool {
	if len(v.Sides) > 0 {
		return slices.Contains(v.Sides, goals.BaseSide)
	}
	return slices.Contains([]string{cloudRecoveryScenario, takeoverScenario}, scenario)
}

// choose returns the entrants that --load-sides names, in that order. A scenario without a base of
// its own gets one by running kaas's load on the other binary.
func (v volumeOptions) choose(usual []entrant) (chosen []entrant, err error) {
	if len(v.Sides) == 0 {
		return usual, nil
	}
	known := map[string]entrant{}
	for _, e := range usual {
		known[e.side] = e
	}
	if _, ok := known[goals.BaseSide]; !ok {
		known[goals.BaseSide] = onBase(known["kaas"])
	}
	for i, side := range v.Sides {
		e, ok := known[side]
		if !ok || slices.Contains(v.Sides[:i], side) {
			return nil, fmt.Errorf("--load-sides %s: allowed in this scenario are %s, each once",
				side, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
		}
		chosen = append(chosen, e)
	}
	return chosen, nil
}

// isSustained reports whether volumeOptions apply to a scenario, or to a part of one.
func isSustained(name string) bool {
	name, _, _ = strings.Cut(name, "/")
	return slices.ContainsFunc(sustainedScenarios(), func(s scenario) bool { return s.name == name })
}

// apply fits the time of the sustained scenarios to the flags. On another disk than the baseline
// their rows get its name, so that the results of several disks stand side by side.
func (v volumeOptions) apply(chosen []scenario, settings map[string]string) error {
	for i, s := range chosen {
		s.name, _, _ = strings.Cut(s.name, "/") // the rows of a part are those of its scenario
		if !isSustained(s.name) {
			continue
		}
		if err := v.check(); err != nil {
			return err
		}
		if v.needsBase(s.name) {
			if _, err := os.Stat(v.Base); err != nil {
				return fmt.Errorf("%s needs --base, which make bench-base builds: %w", s.name, err)
			}
		}
		settings[goals.DiskSetting], settings[goals.LoadTimeSetting] = v.Disk.String(), v.LoadTime.String()
		s.limit = time.Duration(v.Runs) * s.most(usualRounds) * (1 + v.LoadTime/goals.SustainedTime)
		s.seconds = int(time.Duration(s.seconds*v.Runs) * v.LoadTime / goals.SustainedTime)
		if s.name == soakScenario {
			s.seconds, s.limit = int(v.SoakTime.Seconds()), v.SoakTime+10*time.Minute
		}
		if strings.HasPrefix(s.name, "cloud-") && v.Disk.String() != clouddisk.Baseline().String() {
			s.name += ", " + v.Disk.String()
		}
		chosen[i] = s
	}
	return nil
}

// cloudVolume is shared by consecutive scenarios, because taking and freeing its memory is slow.
type cloudVolume struct{ *clouddisk.Volume }

func (c *cloudVolume) close() error {
	volume := c.Volume
	c.Volume = nil
	return volume.Close()
}

func usesCloud(s scenario) bool { return strings.Contains(s.name, "cloud") }

// onCloud runs a scenario with its data on the simulated disk.
func onCloud(run func(options, io.Writer) ([]figure, error)) func(options, io.Writer) ([]figure, error) {
	return func(o options, out io.Writer) (figures []figure, err error) {
		if o.cloud.Volume == nil {
			fmt.Fprintf(out, "making a simulated disk: %v\n", o.Volume.Disk)
			o.Volume.Disk.Preallocate = true
			if err := o.memory.Close(); err != nil {
				return nil, err
			}
			if o.cloud.Volume, err = clouddisk.New(o.Volume.Disk); err != nil {
				return nil, err
			}
		}
		o.DataParent, o.onCloud = o.cloud.Dir, true
		if figures, err = run(o, out); err != nil { // it may be full, or without power
			err = errors.Join(err, o.cloud.close())
		}
		return figures, err
	}
}

// reading is one value of one run.
type reading struct {
	name, unit string
	value      float64
	note       string
}

// entrant is one side of a sustained scenario.
type entrant struct {
	side string
	run  func(o options) ([]reading, error)
}

// onBase runs an entrant with the binary of --base.
func onBase(e entrant) entrant {
	return entrant{goals.BaseSide, func(o options) ([]reading, error) {
		o.Broker = o.Volume.Base
		return e.run(o)
	}}
}

// withReadings adds a run to the figures of its side.
func withReadings(figures []figure, scenario, side string, readings []reading) []figure {
	for _, r := range readings {
		at := slices.IndexFunc(figures, func(f figure) bool { return f.Side == side && f.Name == r.name })
		if at < 0 {
			at = len(figures)
			figures = append(figures, figure{})
		}
		earlier := figures[at]
		figures[at] = newFigure(scenario, side, r.name, r.unit, earlier.Note, append(earlier.Values, r.value)).WithNote(r.note)
	}
	return figures
}

// runInTurn runs the entrants in the order A B, B A, and so on. It keeps every run, and adds the
// ratios of kaas to each other side for the compared figures that both have.
func runInTurn(o options, out io.Writer, compared []string, entrants ...entrant) (figures []figure, err error) {
	entrants, err = o.Volume.choose(entrants)
	if err != nil {
		return nil, err
	}
	for range o.Volume.Runs {
		for _, e := range entrants {
			if err := errors.Join(o.ctx.Err(), rig.SyncVolume(o.DataParent)); err != nil {
				return figures, err
			}
			began := time.Now()
			readings, err := e.run(o)
			if err != nil {
				return figures, naming(e.side, err)
			}
			fmt.Fprintf(out, "%s: %s, %.0f s\n", o.scenario, e.side, time.Since(began).Seconds())
			for _, r := range readings {
				fmt.Fprintf(out, "  %-42s %9.2f %s %s\n", r.name, r.value, r.unit, r.note)
			}
			figures = withReadings(figures, o.scenario, e.side, readings)
		}
		slices.Reverse(entrants)
	}
	return append(figures, ratiosOfKaas(figures, compared)...), nil
}

func ratiosOfKaas(figures []figure, compared []string) (rows []figure) {
	for _, ours := range figures {
		if ours.Side != "kaas" || !slices.Contains(compared, ours.Name) {
			continue
		}
		for _, theirs := range figures {
			if theirs.Side != ours.Side && theirs.Name == ours.Name {
				name := goals.RatioTo(ours.Name, theirs.Side)
				row := newFigure(ours.Scenario, ours.Side, name, "1", ours.Note, ratios(ours.Values, theirs.Values))
				rows = append(rows, row)
			}
		}
	}
	return rows
}
