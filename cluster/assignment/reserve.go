package assignment

import (
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"kaas/internal/limits"
	"kaas/internal/vfs"
)

// A full volume is emptied by deleting topics, and that takes an entry. The reserve is a set of files
// that entries overwrite when no new file fits. They are not removed to make room, because a
// producer's write would take that room first.

const reservePrefix = "reserve-"

// isUrgent reports whether a delta may use the second half of the reserve: it leads to the deletion of
// a topic, or lets a broker restart without a new directory.
func isUrgent(base *State, d *delta) bool {
	return slices.ContainsFunc(d.Topics, func(t topicDelta) bool {
		old := base.Topics[t.ID]
		return t.Phase == Deleted && (old == nil || old.Phase != Deleted) || t.Removal != nil && t.Removal.Request != ""
	}) || slices.ContainsFunc(d.Incarnations, func(i *Incarnation) bool {
		old := base.Incarnations[i.ID]
		return old != nil && old.Phase == Stopped && i.Phase == Starting || i.Phase == Stopped && !i.Local
	})
}

// writeDelta writes and syncs a temporary file, using the reserve if the volume is full.
func (f *files) writeDelta(temporary string, content []byte, urgent bool) error {
	err := f.volume.WriteSynced(temporary, vfs.Create|vfs.Exclusive, content)
	if err == nil {
		return nil
	}
	if !vfs.IsFull(err) {
		// Some network file systems report a full volume as another error.
		if _, usable, usageErr := f.volume.FS.Usage(f.dir); usageErr != nil || usable > int64(len(content))+limits.AssignmentReserveFileBytes {
			return err
		}
		err = fmt.Errorf("%w: %w", unix.ENOSPC, err)
	}
	f.reserveIsShort = true
	reserve, listErr := f.listReserve()
	if !urgent {
		reserve = reserve[min(len(reserve), limits.AssignmentReserveFiles/2):]
	}
	if listErr = errors.Join(listErr, f.volume.Remove(temporary)); listErr != nil || !urgent && len(content) > limits.AssignmentReserveFileBytes {
		return errors.Join(err, listErr)
	}
	for _, name := range reserve {
		name = f.path(name)
		if f.volume.Retry(name, func() error { return f.volume.FS.Rename(name, temporary) }) != nil {
			continue // another broker has taken it
		}
		if err = f.volume.WriteSynced(temporary, 0, content); err == nil {
			return nil
		}
		// A copy-on-write file system needs new blocks even so, and a large entry needs more of them.
		if err = f.volume.Remove(temporary); err == nil {
			err = f.volume.WriteSynced(temporary, vfs.Create|vfs.Exclusive, content)
		}
		break
	}
	return err
}

func (f *files) listReserve() (names []string, err error) {
	entries, err := f.volume.List(f.dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name, reservePrefix) {
			names = append(names, e.Name)
		}
	}
	return names, err
}

// refill creates the files that the reserve lacks.
func (f *files) refill() error {
	reserve, err := f.listReserve()
	for i := 0; err == nil && i < limits.AssignmentReserveFiles; i++ {
		name := fmt.Sprintf("%s%02d", reservePrefix, i)
		if slices.Contains(reserve, name) {
			continue
		}
		content := make([]byte, limits.AssignmentReserveFileBytes)
		_, _ = rand.Read(content) // it never fails; zeros would take no room on a file system that compresses
		temporary := f.path(temporaryName(f.last.number+1, mathrand.Uint64()))
		var file vfs.File
		if file, err = f.volume.FS.OpenFile(temporary, vfs.Create|vfs.Exclusive); err != nil {
			break
		}
		_, err = file.WriteAt(content, 0)
		if err = errors.Join(err, file.Close()); err == nil {
			err = f.volume.FS.Rename(temporary, f.path(name))
		}
		if err != nil {
			err = errors.Join(err, f.volume.Remove(temporary))
		}
	}
	f.reserveIsShort = err != nil
	return err
}
