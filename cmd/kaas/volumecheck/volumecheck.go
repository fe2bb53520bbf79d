package volumecheck

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"kaas/internal/vfs"
)

// volumeCheckTimeout is how long kaas doctor volume waits for one check. A volume that is slower cannot serve a broker.
const volumeCheckTimeout = 30 * time.Second

// Status is the outcome of one check.
type Status string

// The outcomes. Only Failed makes a volume unsuitable.
const (
	Passed  Status = "ok"
	Note    Status = "note" // a setting that matters and that a client cannot see
	Warning Status = "warning"
	Skipped Status = "skipped"
	Failed  Status = "FAILED"
)

// Result is the outcome of one check, with what was seen and, unless it has passed, what to do.
type Result struct {
	Name   string
	Status Status
	Detail string
}

// Report has the results in the order of the checks. Checks that depend on a failed one are left out.
type Report struct {
	Path    string
	Network bool // other nodes can mount the volume
	Results []Result

	speed       speed
	shared      bool // speed may have been measured beside a broker
	interrupted bool
	tested      bool // vfs.UncachedIsTested
}

// volume is the state that the checks share.
type volume struct {
	fs      vfs.FS
	path    string
	network string // vfs.NetworkType
	tested  bool   // vfs.UncachedIsTested
	second  string // Options.SecondMount
	mount   mount
	scratch atomic.Pointer[string] // the temporary directory, once it exists
}

// check returns what it saw. An error fails the check, unless it is a warning.
type check struct {
	name     string
	run      func(*volume) (detail string, err error)
	required bool // the later checks need it
}

type warning struct{ error }

// skipped says why a measurement was left out. It does not affect the verdict.
type skipped struct{ error }

var checks = []check{
	{"file system", (*volume).identify, true},
	{"mount options", (*volume).mountOptions, false},
	{"NFS version", (*volume).nfsVersion, false},
	{"free space", (*volume).freeSpace, false},
	{"writing", (*volume).makeScratch, true},
	{"fsync", (*volume).fsync, false},
	{"exclusive create", (*volume).exclusiveCreate, false},
	{"rename", (*volume).rename, false},
	{"hard links", (*volume).hardLinks, false},
	{"direct reads", (*volume).directReads, false},
	{"NFS delegations", (*volume).delegations, false},
}

// Run checks and measures the volume that holds the directory path. It removes what it has
// written, also when ctx ends early.
func Run(ctx context.Context, path string, o Options) *Report {
	return run(ctx, vfs.OS, path, o, volumeCheckTimeout)
}

func run(ctx context.Context, fsys vfs.FS, path string, o Options, timeout time.Duration) *Report {
	v, report := &volume{fs: fsys, path: path, second: o.SecondMount}, &Report{Path: path}
	complete := v.checkAll(ctx, report, timeout)
	if complete {
		report.Results = append(report.Results, v.mount.cephSettings(v.network)...)
	}
	if complete && o.Duration > 0 && (o.Force || report.Err() == nil) {
		v.measure(ctx, o, report, timeout)
	}
	if dir := v.scratch.Load(); dir != nil {
		remove := func(*volume) (string, error) { return "", fsys.RemoveAll(*dir) }
		if result, _ := v.try(check{name: "clean-up", run: remove}, timeout); result.Status == Failed {
			result.Detail += fmt.Sprintf("; remove %q by hand", *dir)
			report.Results = append(report.Results, result)
		}
	}
	return report
}

// checkAll reports whether every check has run and returned.
func (v *volume) checkAll(ctx context.Context, report *Report, timeout time.Duration) bool {
	all := slices.Clone(checks)
	if v.second != "" {
		prove := func(v *volume) (string, error) { return v.proveFence(ctx) }
		all = append(all, check{name: fenceCheckName, run: prove})
	}
	for _, c := range all {
		if ctx.Err() != nil {
			report.interrupt(c.name)
			return false
		}
		result, returned := v.try(c, timeout)
		report.Results = append(report.Results, result)
		if !returned || c.required && result.Status == Failed {
			return false
		}
		report.Network = v.network != ""
		report.tested = v.tested
	}
	return true
}

func (r *Report) interrupt(name string) {
	r.Results = append(r.Results, Result{name, Failed, "interrupted"})
	r.interrupted = true
}

// try runs a check on a goroutine of its own, because a call into a volume that hangs cannot be cancelled.
func (v *volume) try(c check, timeout time.Duration) (result Result, returned bool) {
	done := make(chan Result, 1)
	go func() {
		detail, err := c.run(v)
		if _, warns := errors.AsType[warning](err); warns {
			done <- Result{c.name, Warning, err.Error()}
		} else if _, skips := errors.AsType[skipped](err); skips {
			done <- Result{c.name, Skipped, err.Error()}
		} else if err != nil {
			done <- Result{c.name, Failed, err.Error() + remedy(err)}
		} else {
			done <- Result{c.name, Passed, detail}
		}
	}()
	select {
	case result = <-done:
		return result, true
	case <-time.After(timeout):
		return Result{c.name, Failed, fmt.Sprintf("the volume did not answer within %v; check its server and the network", timeout)}, false
	}
}

func remedy(err error) string {
	switch {
	case errors.Is(err, syscall.EROFS):
		return "; mount the volume read-write"
	case vfs.IsFull(err):
		return "; the volume is full: free some space or enlarge it"
	case errors.Is(err, syscall.EACCES):
		return fmt.Sprintf("; let user %d write there (fsGroup in Kubernetes, the export's squash options on NFS)", os.Geteuid())
	}
	return ""
}

// Err names the checks that have failed. It is nil for a suitable volume.
func (r *Report) Err() error {
	if r.interrupted {
		return fmt.Errorf("the check of the volume of %q was interrupted", r.Path)
	}
	var failed []string
	for _, result := range r.Results {
		if result.Status == Failed {
			failed = append(failed, result.Name)
		}
	}
	if failed == nil {
		return nil
	}
	return fmt.Errorf("the volume of %q has failed these checks: %s", r.Path, strings.Join(failed, ", "))
}

// Print writes one line for each result, the estimate and the verdict.
func (r *Report) Print(out io.Writer) error {
	var b strings.Builder
	for _, result := range r.Results {
		fmt.Fprintf(&b, "%-8s %-17s %s\n", result.Status, result.Name, strings.ReplaceAll(result.Detail, "\n", "; "))
	}
	verdict := r.suitability()
	if r.interrupted {
		verdict = "none, because the run was interrupted"
	} else if r.Err() != nil {
		verdict = "not suitable"
	} else if slices.ContainsFunc(r.Results, func(result Result) bool { return result.Status == Warning }) {
		verdict += "; see the warnings"
	}
	_, err := fmt.Fprintf(out, "%s%s\nverdict: %s\n", b.String(), r.estimate(), verdict)
	return err
}
