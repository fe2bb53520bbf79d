package bench

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"kaas/bench/generator"
)

const (
	// The sync loop takes a sixtieth of the baseline disk's operations.
	probeInterval = 20 * time.Millisecond
	probeBytes    = 4096
	// An acknowledgement has stalled if it took stallMs, and stallFactor times the run's median.
	stallMs, stallFactor = 50, 3
)

// probe is one write and fdatasync of the sync loop.
type probe struct {
	Began time.Time
	Took  time.Duration
}

// syncLoopCommand is a process of its own, so that it shares no pause of the load's runtime.
func syncLoopCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "sync-loop DIRECTORY INTERVAL",
		Hidden: true,
		Args:   cobra.ExactArgs(2),
		RunE: func(command *cobra.Command, arguments []string) error {
			interval, err := time.ParseDuration(arguments[1])
			if err != nil {
				return err
			}
			ctx, stop := context.WithCancel(context.Background())
			defer stop()
			go func() {
				_, _ = io.Copy(io.Discard, command.InOrStdin()) // an error ends the loop too
				stop()
			}()
			probes, err := syncLoop(ctx, arguments[0], interval)
			return errors.Join(err, json.NewEncoder(command.OutOrStdout()).Encode(probes))
		},
	}
}

// syncLoop overwrites one page, which needs no commit of the file system's journal. A probe
// counts from its intended time, so the loop also sees a pause of the whole machine.
func syncLoop(ctx context.Context, dir string, interval time.Duration) (probes []probe, err error) {
	file, err := os.CreateTemp(dir, "kaas-bench-sync-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	if err := os.Remove(file.Name()); err != nil {
		return nil, err
	}
	page := bytes.Repeat([]byte{1}, probeBytes)
	for ctx.Err() == nil {
		due := time.Now().Add(interval)
		time.Sleep(interval)
		_, err := file.WriteAt(page, 0)
		if err := errors.Join(err, unix.Fdatasync(int(file.Fd()))); err != nil {
			return nil, err
		}
		probes = append(probes, probe{due, time.Since(due)})
	}
	return probes, nil
}

// besideSyncLoop runs work while the sync loop runs on the volume of the data.
func besideSyncLoop(o options, work func()) (probes []probe, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	interval := probeInterval
	if o.onCloud {
		interval = max(interval, time.Duration(60e9/o.Volume.Disk.OperationsPerSecond))
	}
	var output, complaint bytes.Buffer
	loop := exec.Command(self, "bench", "sync-loop", cmp.Or(o.DataParent, os.TempDir()), interval.String())
	loop.Stdout, loop.Stderr = &output, &complaint
	input, err := loop.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := loop.Start(); err != nil {
		return nil, err
	}
	work()
	if err := errors.Join(input.Close(), loop.Wait()); err != nil {
		return nil, fmt.Errorf("the sync loop: %w: %s", err, &complaint)
	}
	err = json.Unmarshal(output.Bytes(), &probes)
	return probes, err
}

// stall is the slowest acknowledgement of an interval, with the slowest probe of that time.
type stall struct{ second, ackMs, probeMs float64 }

func (s stall) shared() bool { return s.probeMs >= s.ackMs/2 }

func (s stall) String() string {
	verdict := "not shared"
	if s.shared() {
		verdict = "shared"
	}
	return fmt.Sprintf("%.0f ms at %.1f s (loop %.0f ms, %s)", s.ackMs, s.second, s.probeMs, verdict)
}

func findStalls(result *generator.Result, began time.Time, probes []probe) (stalls []stall) {
	threshold := max(stallMs, stallFactor*result.Summary.Produce.P50Ms)
	previous := 0.0
	for _, point := range result.Points {
		s := stall{second: point.Second, ackMs: point.Produce.MaxMs}
		from := previous - s.ackMs/1000
		previous = point.Second
		if s.ackMs < threshold {
			continue
		}
		for _, p := range probes {
			at := p.Began.Sub(began).Seconds()
			if at < point.Second && at+p.Took.Seconds() > from {
				s.probeMs = max(s.probeMs, 1000*p.Took.Seconds())
			}
		}
		stalls = append(stalls, s)
	}
	return stalls
}

// watchedRun is a run of the load generator with the sync loop beside it.
type watchedRun struct {
	*generator.Result
	shortfall error // what the generator reported with its result
	probes    int
	stalls    []stall
}

// runWatched calls progress, which may be nil, after each interval.
func runWatched(o options, plan generator.Plan, progress func(generator.Point)) (w watchedRun, err error) {
	var began time.Time
	probes, err := besideSyncLoop(o, func() {
		w.Result, w.shortfall = generator.Run(o.ctx, plan, func(p generator.Point) {
			if began.IsZero() {
				began = time.Now().Add(-time.Duration(p.Second * 1e9))
			}
			if progress != nil {
				progress(p)
			}
		})
	})
	if err != nil || w.Result == nil {
		return w, errors.Join(err, w.shortfall)
	}
	w.probes, w.stalls = len(probes), findStalls(w.Result, began, probes)
	return w, nil
}

// stallReadings count the stalls, and name the longest.
func stallReadings(stalls []stall) []reading {
	const mostNamed = 8
	longest := slices.SortedFunc(slices.Values(stalls), func(a, b stall) int { return cmp.Compare(b.ackMs, a.ackMs) })
	all := reading{name: "stalls", unit: "intervals", value: float64(len(stalls))}
	shared := reading{name: "stalls that the sync loop shared", unit: "intervals"}
	for _, s := range stalls {
		if s.shared() {
			shared.value++
		}
	}
	if len(stalls) > 0 {
		all.note = fmt.Sprint("the longest: ", longest[:min(len(longest), mostNamed)])
	}
	return []reading{all, shared}
}
