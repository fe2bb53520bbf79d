package logstore

import (
	"log/slog"

	"kaas/internal/vfs"
)

// dirProbes are the probes of several directories. The zero value is empty. Begin must have returned before anything else is called.
type dirProbes struct{ all []*dirProbe }

// Begin asks the directory with a directory.id each intervalMs, never when that is negative.
func (s *dirProbes) Begin(fsys vfs.FS, logger *slog.Logger, dir, id string, upMs func() int64, intervalMs int64) {
	if intervalMs < 0 {
		return
	}
	p := newDirProbe(fsys, dir, id, upMs)
	s.all = append(s.all, p)
	p.Start(intervalMs, func(fault error) {
		if fault != nil {
			logger.Error("log directory is failing; its partitions are served as far as possible", "dir", dir, "error", fault)
		} else {
			logger.Info("log directory has recovered", "dir", dir)
		}
	})
}

// Stop lets no further question begin.
func (s *dirProbes) Stop() {
	for _, p := range s.all {
		p.Stop()
	}
}

// Wait returns when the last questions were answered, which may be never; call Stop first.
func (s *dirProbes) Wait() {
	for _, p := range s.all {
		p.Wait()
	}
}

// Faults says which directories can't be used, and why; nil: all can. It waits for nothing.
func (s *dirProbes) Faults() (faults []error) {
	for _, p := range s.all {
		if fault := p.Fault(); fault != nil {
			faults = append(faults, fault)
		}
	}
	return faults
}
