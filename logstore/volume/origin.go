package volume

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"kaas/internal/origin"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
)

// A log directory may be copied and put back later. It then lacks the records since the copy, and its
// content does not show that. So each start replaces kaas-origin by a new file that describes itself:
// its inode, its creation time and its disk. A copy fails to fit that description, even if it was
// written over the files in place. docs/dev/formats/gaps.md has the format.

const originVersion = 1

// originFile is the content of kaas-origin.
type originFile struct {
	Version   int   `json:"version"`
	StartedMs int64 `json:"startedMs"`
	origin.Origin
}

// Copy describes a log directory whose files were copied since a broker last started on them.
type Copy struct {
	// StartedMs is the time of that start.
	StartedMs int64
	Reason    string
}

// Warn reports a copy, and does nothing for nil.
func (c *Copy) Warn(logger *slog.Logger, dir string) {
	if c != nil {
		logger.Warn("the log directory is a copy and may lack newer records; new records follow a gap",
			"dir", dir, "reason", c.Reason)
	}
}

// FindCopy returns nil for the original. So it does without a usable kaas-origin, as after an upgrade.
func FindCopy(fsys vfs.FS, dir string) (*Copy, error) {
	name := filepath.Join(dir, layout.OriginName)
	content, err := vfs.ReadFile(fsys, name, vfs.BlockBytes)
	var now origin.Origin
	if err == nil {
		now, err = locate(name)
	}
	if vfs.IsAbsent(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot tell whether the log directory is a copy: %w", err)
	}
	var recorded originFile
	usable := json.Unmarshal(content, &recorded) == nil && recorded.Version == originVersion
	if reason := now.CopiedFrom(recorded.Origin); usable && reason != "" {
		return &Copy{StartedMs: recorded.StartedMs, Reason: reason}, nil
	}
	return nil, nil
}

// locate leaves the path out, because a volume may be mounted anywhere.
func locate(name string) (origin.Origin, error) {
	o, err := origin.Locate(name, "")
	return o.WithoutPath(), err
}

// NoteCopy makes a gap due in every partition, also in those that are set aside, if the directory is
// a copy. It goes on doing so at each start until RecordOrigin is called.
func (d *Dir) NoteCopy() error {
	copied, err := FindCopy(d.fs, d.Path)
	if copied == nil {
		return err
	}
	copied.Warn(d.logger, d.Path)
	entries, err := d.fs.List(d.Path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		stem, stray := layout.ParseStrayDir(e.Name)
		if !stray {
			stem = e.Name
		}
		if topic, _, ok := layout.ParsePartitionDir(stem); ok && e.Dir {
			if err := recovery.NoteGap(d.fs, filepath.Join(d.Path, e.Name), topic); err != nil {
				return err
			}
		}
	}
	return nil
}

// RecordOrigin makes the directory the original from now on.
func (d *Dir) RecordOrigin(nowMs int64) error {
	name := filepath.Join(d.Path, layout.OriginName)
	temporary := name + layout.TemporarySuffix
	f, err := d.fs.OpenFile(temporary, vfs.Create|vfs.Truncate)
	if err != nil {
		return err
	}
	err = vfs.Replace(d.fs, temporary, name, vfs.ReplaceOptions{SyncDir: d.Path}, func() error {
		at, locateErr := locate(temporary)
		content, err := json.Marshal(originFile{Version: originVersion, StartedMs: nowMs, Origin: at})
		return errors.Join(locateErr, err, vfs.WriteAndClose(f, append(content, '\n')))
	})
	if err != nil {
		return err
	}
	// Where a rename changes the description, as it may on SMB, every start would leave a gap.
	if changed, err := FindCopy(d.fs, d.Path); changed == nil {
		return err
	}
	return d.fs.Remove(name)
}
