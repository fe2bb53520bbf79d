package backup

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
)

// readMirror reads kaas-mirror. It comes after the records, so that the file is never older than
// they are: a copy would otherwise be restored as writable, or a promoted partition as a copy.
// checkpoint.Mirror.ForLogEnd deals with a file that is newer.
func (l *partitionLog) readMirror() error {
	name := filepath.Join(l.path, checkpoint.MirrorName)
	content, err := l.volume.ReadFile(name, limits.BackupFileBytes)
	if vfs.IsAbsent(err) && l.mirror == nil {
		return nil
	}
	if err != nil {
		return whileReading(err)
	}
	m, err := checkpoint.DecodeMirror(content)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	l.setMirror(m)
	return nil
}

func (l *partitionLog) setMirror(m *checkpoint.Mirror) {
	l.mirror = m
	if m == nil {
		return
	}
	others := slices.DeleteFunc(slices.Clone(l.files), func(f file) bool {
		return f.Path == checkpoint.MirrorName
	})
	l.files = append(others, file{checkpoint.MirrorName, 0o644, m.Encode()})
}

// mirrorMayHaveChanged reports whether readMirror is needed after a read that began at this log
// end. Only a log without records can become a copy, and a promotion is final.
func (l *partitionLog) mirrorMayHaveChanged(endBefore int64) bool {
	if l.mirror != nil {
		return l.mirror.Phase != checkpoint.MirrorPromoted
	}
	return endBefore == 0 && l.end() > 0
}

// skipServingEpoch is writeEpochs for a partition that is still a copy. Its table must keep only
// the source's epochs.
func (w partitionWriter) skipServingEpoch(m checkpoint.Mirror, known int32, dir string) error {
	m.ServingEpoch = checkpoint.SkippedEpoch(max(known, m.ServingEpoch), time.Now())
	return m.Write(w.fs, dir)
}
