package server

import (
	"context"
	"errors"
	"fmt"

	"kaas/internal/mountcheck"
	"kaas/internal/vfs"
)

// systemMount returns the mount on which a directory is, or will be made.
func systemMount(dir string) (m vfs.Mount, network string) {
	dir = vfs.NearestExisting(dir)
	return vfs.FindMount(vfs.MountInfo(dir)), vfs.NetworkType(dir)
}

// checkMounts refuses a mount that can lose acknowledged records, before anything is written to it.
func (s *Server) checkMounts(context.Context) error {
	tolerated, err := s.judgeMounts()
	if err != nil {
		return err
	}
	for _, reason := range tolerated {
		s.logger.Warn("this mount can lose acknowledged records", "reason", reason)
	}
	return nil
}

// judgeMounts returns the findings that can lose records. Those that stop the start are its error.
func (s *Server) judgeMounts() (tolerated []error, _ error) {
	if !s.keepsData() {
		return nil, nil
	}
	_, shared := s.mode.(*clusterMode)
	var refused []error
	for _, dir := range s.config.LogDirs {
		for _, f := range mountcheck.All(s.mountOf(dir)) {
			if f.Loss == mountcheck.NoLoss || f.Loss == mountcheck.WhenShared && !shared {
				continue
			}
			reason := fmt.Errorf("log directory %s: %s", dir, f.Text)
			if f.Loss == mountcheck.WithMachine || !s.config.LogMountCheckEnable {
				tolerated = append(tolerated, reason)
			} else {
				refused = append(refused, reason)
			}
		}
	}
	if refused != nil {
		return nil, fmt.Errorf("%w\nThe broker does not start on such a mount. If you know that it is safe, "+
			"or the data may be lost, set log.mount.check.enable=false", errors.Join(refused...))
	}
	return tolerated, nil
}
