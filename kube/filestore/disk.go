//go:build linux

package filestore

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"kaas/internal/parallel"
	"kaas/internal/vfs"
	"kaas/meta"
)

// resourceBatchWorkers write and sync files of one batch at a time; the reason for
// so few is that of limits.ObserverEnsureWorkers.
const resourceBatchWorkers = 2

// resourceNameAttempts is how many numbered file names are tried when a user's
// files stand where a new resource's would.
const resourceNameAttempts = 100

// disk collects the new content of files in drafts, makes it durable, and tells the index what the
// files hold then. It publishes nothing. Owner: Store.writeMu.
type disk struct {
	*environment
	catalog *catalog
	index   *index

	// claimed are the new paths of the batch under way.
	claimed map[string]bool
	// drafts are the existing files that the batch under way changes, by path.
	drafts     map[string]*draft
	draftBytes int
}

// fileChange is one file to write or remove, and the event that tells of it when it
// is durable. With a draft, that has the path and the text. With neither, nothing on disk
// changes but the journal.
type fileChange struct {
	path, text string
	draft      *draft
	remove     bool
	released   string // the file that goes on without the resource that is deleted
	event      meta.EventType
	object     meta.Object

	parsed    []parsedDocument // the documents that need not be parsed again
	documents []parsedDocument
	written   *resourceFile
	err       error
}

// newPath is a file name for a resource that has no file yet. Files that a user
// put under that name are not overwritten.
func (d *disk) newPath(key resourceKey) (string, error) {
	base := strings.ToLower(string(key.Kind)) + "-" + key.Name
	if len(base) > 230 {
		sum := sha256.Sum256([]byte(key.Name))
		base = base[:200] + "-" + hex.EncodeToString(sum[:8])
	}
	for attempt := 0; ; attempt++ {
		name := base
		if attempt > 0 {
			name = fmt.Sprintf("%s-%d", base, attempt)
		}
		path := filepath.Join(d.index.journal.home, name+".yaml")
		_, err := d.fs.Stat(path)
		if errors.Is(err, fs.ErrNotExist) && !d.claimed[path] {
			return path, nil
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		if attempt == resourceNameAttempts {
			return "", fmt.Errorf("%s and its numbered variants exist", path)
		}
	}
}

// storeFile writes a file and remembers it as seen, so that the next scan finds
// nothing new in it.
func (d *disk) storeFile(path, text string) error {
	change := &fileChange{path: path, text: text}
	if d.writeFiles([]*fileChange{change}); change.err != nil {
		return change.err
	}
	return nil
}

// writeFiles makes all the changes durable, each for itself, and remembers the
// files as seen, so that the next scan finds nothing new in them. The paths differ.
func (d *disk) writeFiles(changes []*fileChange) {
	d.stage(changes)
	dirs := make(map[string][]*fileChange)
	for _, change := range changes {
		if change.path == "" || change.err != nil {
			continue
		}
		if change.err = d.replace(change); change.err == nil {
			dir := filepath.Dir(change.path)
			dirs[dir] = append(dirs[dir], change)
		}
	}
	for dir, inDir := range dirs {
		err := d.fs.SyncDir(dir)
		for _, change := range inDir {
			if change.err = err; err == nil && !change.remove {
				change.written.setGood(change.text)
				d.index.files[change.path] = change.written
			}
		}
	}
}

// stage writes and syncs the new files beside the old ones, several at a time: each
// waits for the disk, and a file system shares what it does for them.
func (d *disk) stage(changes []*fileChange) {
	stage := func(change *fileChange, before *resourceFile, waiting *waitingFile) {
		if change.documents, change.err = before.reparse(change.text, waiting.unchanged(before), change.parsed...); change.err != nil {
			change.err = fmt.Errorf("the new content of %s cannot be parsed: %w", change.path, change.err)
			return
		}
		if err := stageFile(d.fs, change.path, []byte(change.text), holdsCredentials(change.documents)); err != nil {
			change.err = errors.Join(err, ignoreMissing(d.fs.Remove(tempName(change.path))))
		}
	}
	group := parallel.NewGroup(resourceBatchWorkers)
	for _, change := range changes {
		if change.path == "" || change.remove {
			continue
		}
		before, waiting := d.index.files[change.path], d.index.waiting[change.path]
		if len(changes) == 1 {
			stage(change, before, waiting)
			continue
		}
		group.Go(func() { stage(change, before, waiting) })
	}
	group.Wait()
}

// replace puts the staged file in the place of the old one, or removes that.
func (d *disk) replace(change *fileChange) error {
	if change.remove {
		if err := ignoreMissing(d.fs.Remove(change.path)); err != nil {
			return err
		}
		delete(d.index.files, change.path)
		return nil
	}
	// The staged file is described before it has its name. Afterwards that could be a user's edit,
	// which would then count as seen.
	temp := tempName(change.path)
	entry, err := d.fs.Stat(temp)
	if err == nil {
		change.written = &resourceFile{
			sum: segmentSum(change.text), documents: change.documents,
			identity: fileIdentity(d.fs, temp), sizeBytes: entry.SizeBytes, modifiedMs: entry.ModifiedMs,
		}
		err = replaceUnchanged(d.fs, change.path, d.index.files[change.path], change.written)
	}
	if err != nil {
		return errors.Join(err, vfs.RemoveIfExists(d.fs, temp))
	}
	return nil
}
