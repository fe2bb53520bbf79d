package backup

import (
	"kaas/internal/archive/bucket"
	"kaas/internal/base/settingsfile"
	"kaas/internal/base/uncached"
	"kaas/internal/base/vfs"
)

// readSettings adds the record of the settings in force. The directory of an earlier release has none.
func readSettings(home string, into *[]file) error {
	content, err := settingsfile.ReadFile(uncached.At(vfs.OS, home), home)
	if content != nil {
		*into = append(*into, file{settingsfile.Name, 0o644, content})
	}
	return err
}

// adjustSettings records the bucket that the restored volume takes over. A copy has none, so it starts
// without that key.
func (r *restorer) adjustSettings(files []bucket.File) {
	for i, f := range files {
		switch {
		case f.Path != settingsfile.Name:
		case r.claims():
			files[i].Content = settingsfile.WithBucket(f.Content, r.Bucket.String())
		case r.Copy || r.BrokerURL == "":
			files[i].Content = settingsfile.WithBucket(f.Content, "")
		}
	}
}
