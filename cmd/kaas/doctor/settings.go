package doctor

import (
	"errors"
	"io/fs"
	"path/filepath"

	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/meta/settingsfile"
)

const remedySettings = "Put back a copy of this file. Or make sure that the configuration has the " +
	"retention, authorizer and bucket that you want, and then remove it."

// checkSettings offers no fix, because only the user knows whether the configuration is complete.
// Earlier releases, and all directories but the home, have no such file.
func (r *run) checkSettings(s *survey) {
	for _, root := range r.roots {
		name := filepath.Join(root, layout.SettingsName)
		switch content, err := vfs.ReadFile(r.fs, name, limits.ConfigFileBytes); {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			s.failed(kindCheckpoint, name, remedySettings, err, nil)
		case !settingsfile.IsIntact(content):
			s.add(Fault, kindCheckpoint, name, remedySettings,
				"the record of the settings is damaged or from a later release, so no broker starts")
		}
	}
}
