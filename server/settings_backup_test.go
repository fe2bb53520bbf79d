package server

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"kaas/archive/backup"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/registry/schemaids"
)

func TestBackupsKeepTheSettingsThatTheVolumeLoses(t *testing.T) {
	t.Parallel()
	losses := map[string]func(name string) error{
		"missing": os.Remove,
		"damaged": func(name string) error { return os.WriteFile(name, []byte("garbage"), 0o644) },
	}
	for mode, prepare := range archivingModes(slices.Concat(strongSettings, withBucket)) {
		for loss, lose := range losses {
			t.Run(mode+" "+loss, func(t *testing.T) {
				store := new(membucket.Store)
				c := prepare(t, store)()
				home, directory := c.config.LogDirs[0], filepath.Join(t.TempDir(), "backup")
				backUp := func(topic string) {
					c.fill(topic, 1, nil)
					c.cutNow()
					_, err := backup.Take(t.Context(), backup.Options{Dir: directory, LogDirs: c.config.LogDirs, Progress: t.Output()})
					testutil.Must(t, err)
				}
				marksIn := func(dir string) *schemaids.Dir { return schemaids.At(vfs.VolumeAt(vfs.OS, dir), dir) }
				scope := schemaids.Scope(".")
				testutil.Must(t, marksIn(home).Raise(schemaids.Marks{}, schemaids.Marks{scope: 7}))
				backUp("orders")
				testutil.Must(t, lose(filepath.Join(home, layout.SettingsName)))
				testutil.Must(t, os.RemoveAll(filepath.Join(home, layout.SchemaIDsName)))
				backUp("payments")
				c.end()

				for _, o := range []backup.Options{
					{Dir: directory},
					{Bucket: store, RestoreOptions: backup.RestoreOptions{Copy: true}},
				} {
					copied := t.TempDir()
					o.LogDirs, o.Progress, o.NodeID = []string{copied}, t.Output(), c.config.NodeID
					_, err := backup.Restore(t.Context(), o)
					testutil.Must(t, err)
					mustAskFor(t, standaloneIn(t, copied), strongLines...)
					if marks, err := marksIn(copied).Read(); err != nil || marks[scope] != 7 {
						t.Errorf("the highest schema ids are %v, %v", marks, err)
					}
				}
			})
		}
	}
}
