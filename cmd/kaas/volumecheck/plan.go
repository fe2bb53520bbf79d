package volumecheck

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"kaas/cluster/trash"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

const (
	// The files of a measurement take half of the spare space, within these bounds.
	minSpaceBytes = 16 << 20
	maxSpaceBytes = 256 << 20
	// searchedEntries bounds the search for a log directory below the checked one.
	searchedEntries = 1000
)

// Options say whether and for how long the volume's speed is measured.
type Options struct {
	// Duration is how long the volume is saturated. With 0, only the checks run.
	Duration time.Duration
	// Force measures also beside a broker, and after a failed check.
	Force bool
	// SecondMount, if set, is the same directory on another mount. The fence is proved between them.
	SecondMount string
	// Saturating, if not nil, is called before the volume is saturated.
	Saturating func()
}

// measure adds the measurements that o and the state of the volume allow to the report.
func (v *volume) measure(ctx context.Context, o Options, report *Report, timeout time.Duration) {
	m := &meter{volume: v, loadTime: o.Duration / time.Duration(len(loads))}
	take := func(what measurement, timeout time.Duration) bool {
		result, _ := v.try(check{name: what.name, run: func(*volume) (string, error) {
			detail, err := what.run(m, ctx)
			// Another writer took the space, or a quota is lower than what is reported as free.
			if vfs.IsFull(err) {
				return "", skipped{fmt.Errorf("%w; measuring needs more free space", err)}
			}
			return detail, err
		}}, timeout)
		if ctx.Err() != nil {
			report.interrupt(what.name)
			return false
		}
		report.Results = append(report.Results, result)
		return result.Status == Passed
	}
	if !take(measurement{"latency", (*meter).latency}, timeout) {
		return
	}
	report.speed = m.speed
	plan := func(m *meter, _ context.Context) (string, error) { return m.plan(o) }
	if !take(measurement{"load test", plan}, timeout) {
		return
	}
	if o.Saturating != nil {
		o.Saturating()
	}
	for _, load := range loads {
		if !take(load, m.loadTime+timeout) {
			return
		}
	}
	report.speed = m.speed
	report.shared = m.brokerDir != ""
}

// plan decides whether the volume may be saturated, and with how much data.
func (m *meter) plan(o Options) (detail string, err error) {
	m.brokerDir, err = m.findBroker()
	if err != nil && !o.Force {
		return "", skipped{fmt.Errorf("cannot look for a broker: %w; --force measures anyway", err)}
	}
	if m.brokerDir != "" && !o.Force {
		return "", skipped{fmt.Errorf("a broker may be running in %q, and its clients would be slowed; "+
			"read its kaas_volume_* metrics, or add --force", m.brokerDir)}
	}
	total, usable, err := m.fs.Usage(m.path)
	if err != nil {
		return "", err
	}
	// A broker may be running on the volume, and needs space for its records.
	reserved := max(volumeCheckFreeBytes, trash.Shortfall(total, 0))
	m.spaceBytes = min((usable-reserved)/2, maxSpaceBytes)
	if total == 0 { // the size is unknown
		m.spaceBytes = minSpaceBytes
	}
	if m.spaceBytes < minSpaceBytes {
		return "", skipped{fmt.Errorf("it needs %d MiB of free space", (reserved+2*minSpaceBytes)>>20+1)}
	}
	return fmt.Sprintf("%v, with at most %d MiB of files", o.Duration, m.spaceBytes>>20), nil
}

// findBroker returns a log directory on the volume that has not been shut down cleanly: the checked
// directory, one above it, or one directly below it. Locks would not show the brokers of other
// machines. A cluster's volume has no shutdown marker, so it always counts.
func (v *volume) findBroker() (string, error) {
	path, err := filepath.Abs(v.path)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err != nil {
		return "", err
	}
	candidates := []string{path}
	for dir := path; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		candidates = append(candidates, filepath.Dir(dir))
	}
	entries, err := v.fs.List(path)
	if err != nil {
		return "", err
	}
	for _, entry := range entries[:min(len(entries), searchedEntries)] {
		if entry.Dir {
			candidates = append(candidates, filepath.Join(path, entry.Name))
		}
	}
	has := func(dir, name string) bool {
		_, err := v.fs.Stat(filepath.Join(dir, name))
		return err == nil
	}
	device, _ := vfs.Device(path)
	for _, dir := range candidates {
		other, _ := vfs.Device(dir)
		if other == device && has(dir, checkpoint.MetaName) && !has(dir, layout.CleanShutdownName) {
			return dir, nil
		}
	}
	return "", nil
}
