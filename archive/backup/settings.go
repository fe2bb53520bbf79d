package backup

import (
	"path/filepath"
	"slices"

	"kaas/archive/bucket"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/meta/settingsfile"
)

// readSettings adds the record of the settings in force. The directory of an earlier release has none.
func readSettings(home string, into *[]file) error {
	content, err := settingsfile.ReadFile(vfs.VolumeAt(vfs.OS, home), home)
	if content != nil {
		*into = append(*into, file{layout.SettingsName, 0o644, content})
	}
	return err
}

// keepSettings puts the backup's intact record in the place of a missing or damaged one. Without it,
// a restored broker could start with a shorter retention.
func (t *ledger) keepSettings(m *manifest, before []bucket.File) {
	isIntact := func(f file) bool { return f.Path == layout.SettingsName && settingsfile.IsIntact(f.Content) }
	if slices.ContainsFunc(m.Files, isIntact) {
		t.keepsSettings = false
		return
	}
	at := slices.IndexFunc(before, func(f bucket.File) bool { return isIntact(file(f)) })
	if at < 0 {
		return
	}
	m.Files = slices.DeleteFunc(m.Files, func(f file) bool { return f.Path == layout.SettingsName })
	m.Files = append(m.Files, file(before[at]))
	if !t.keepsSettings {
		t.logger.Warn("the record of the settings is missing or damaged, and the backup keeps its last intact one",
			"file", filepath.Join(t.source.home(), layout.SettingsName))
	}
	t.keepsSettings = true
}

// adjustSettings records the bucket that the restored volume takes over. A copy has none, so it starts
// without that key.
func (r *restorer) adjustSettings(files []bucket.File) {
	for i, f := range files {
		switch {
		case f.Path != layout.SettingsName:
		case r.claims():
			files[i].Content = settingsfile.WithBucket(f.Content, r.Bucket.String())
		case r.Copy || r.BrokerURL == "":
			files[i].Content = settingsfile.WithBucket(f.Content, "")
		}
	}
}
