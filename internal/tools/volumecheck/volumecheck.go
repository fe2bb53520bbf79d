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

	"kaas/internal/base/vfs"
)

// volumeCheckTimeout is how long kaas doctor volume waits for one check. A volume that is slower cannot serve a broker.
const volumeCheckTimeout = 30 * time.Second

// Status is the outcome of one check.
type Status string

// The outcomes. Only Failed makes a volume unsuitable.
const (
	Passed  Status = "ok"
	Warning Status = "warning"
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
}

// volume is the state that the checks share.
type volume struct {
	fs      vfs.FS
	path    string
	network string // vfs.NetworkType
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

// Run checks the volume that holds the directory path, and removes what it has written, also when ctx ends early.
func Run(ctx context.Context, path string) *Report {
	return run(ctx, vfs.OS, path, volumeCheckTimeout)
}

func run(ctx context.Context, fsys vfs.FS, path string, timeout time.Duration) *Report {
	v, report := &volume{fs: fsys, path: path}, &Report{Path: path}
	for _, c := range checks {
		if ctx.Err() != nil {
			report.Results = append(report.Results, Result{c.name, Failed, "interrupted"})
			break
		}
		result, returned := v.try(c, timeout)
		report.Results = append(report.Results, result)
		if !returned || c.required && result.Status == Failed {
			break
		}
		report.Network = v.network != ""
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

// try runs a check on a goroutine of its own, because a call into a volume that hangs cannot be cancelled.
func (v *volume) try(c check, timeout time.Duration) (result Result, returned bool) {
	done := make(chan Result, 1)
	go func() {
		detail, err := c.run(v)
		if _, warns := errors.AsType[warning](err); warns {
			done <- Result{c.name, Warning, err.Error()}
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

// Print writes one line for each result, and the verdict.
func (r *Report) Print(out io.Writer) error {
	var b strings.Builder
	for _, result := range r.Results {
		fmt.Fprintf(&b, "%-8s %-17s %s\n", result.Status, result.Name, strings.ReplaceAll(result.Detail, "\n", "; "))
	}
	verdict := "suitable for brokers on this machine; brokers on several machines need a network volume"
	if r.Network {
		verdict = "suitable for several brokers, as far as one client can tell"
	}
	if r.Err() != nil {
		verdict = "not suitable"
	} else if slices.ContainsFunc(r.Results, func(result Result) bool { return result.Status == Warning }) {
		verdict += "; see the warnings"
	}
	_, err := fmt.Fprintf(out, "%s\nverdict: %s\n", b.String(), verdict)
	return err
}
