package backup

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"kaas/internal/crc32c"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
)

// backupManifestBytes bounds the manifest, which is held in memory.
const backupManifestBytes = 2 << 30

const (
	identityName = checkpoint.BackupName
	manifestName = "manifest"
	chunksName   = "chunks"
	chunkSuffix  = ".chunk"
	tmpSuffix    = ".tmp"
	lostAndFound = "lost+found"
)

var errChecksum = errors.New("it does not match its checksum")

// identity is written once, when a directory becomes a backup directory.
type identity struct {
	ID        string `json:"id"`
	ClusterID string `json:"clusterId"`
}

// store is a locked backup directory.
type store struct {
	identity
	fs       vfs.FS
	dir      string
	locks    []*os.File
	manifest *manifest // nil until a backup has finished
	run      string    // begins the names of the chunks that this process writes
}

func (s *store) path(names ...string) string { return filepath.Join(s.dir, filepath.Join(names...)) }

// lockPath excludes other backups and restores. A broker takes the same lock on its log directories.
// Release it with vfs.CloseLocked.
func lockPath(path string, flag, how int) (*os.File, error) {
	f, err := os.OpenFile(path, flag, 0)
	if err != nil {
		return nil, err
	}
	if err = unix.Flock(int(f.Fd()), how|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		err = errors.New("a broker, backup or restore is using it")
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cannot lock %s: %w", path, err), f.Close())
	}
	return f, nil
}

// openStore opens a backup for reading if clusterID is empty, and otherwise for writing.
func openStore(fsys vfs.FS, dir, clusterID string) (_ *store, err error) {
	s, flag, how := &store{fs: fsys, dir: dir}, os.O_RDONLY, unix.LOCK_SH
	if clusterID != "" {
		flag, how = os.O_RDWR, unix.LOCK_EX
		if err := makePrivateDir(dir); err != nil {
			return nil, err
		}
	}
	if err = s.lock(dir, os.O_RDONLY, how); err == nil {
		err = s.identify(clusterID)
	}
	if err == nil { // on NFS, only the lock of a file is seen by other machines
		err = s.lock(s.path(identityName), flag, how)
	}
	if err == nil {
		err = s.load()
	}
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	s.run = s.ID + "-" + rand.Text()[:8]
	return s, nil
}

func (s *store) lock(path string, flag, how int) error {
	f, err := lockPath(path, flag, how)
	if err == nil {
		s.locks = append(s.locks, f)
	}
	return err
}

func (s *store) close() (err error) {
	for _, f := range s.locks {
		err = errors.Join(err, vfs.CloseLocked(f))
	}
	return err
}

func makePrivateDir(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return vfs.OS.SyncDir(filepath.Join(dir, ".."))
}

func (s *store) identify(clusterID string) error {
	err := s.readDocument(identityName, &s.identity)
	switch {
	case errors.Is(err, fs.ErrNotExist) && clusterID == "":
		return fmt.Errorf("%s is not a backup: it has no file %s", s.dir, identityName)
	case errors.Is(err, fs.ErrNotExist):
		return s.initialize(clusterID)
	case err != nil:
		return err
	case clusterID != "" && clusterID != s.ClusterID:
		return fmt.Errorf("%s holds a backup of cluster %q, and this is cluster %q; use another directory", s.dir, s.ClusterID, clusterID)
	}
	return nil
}

func (s *store) load() error {
	m := new(manifest)
	if err := s.readDocument(manifestName, m); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := m.check(); err != nil {
		return fmt.Errorf("%s: %w", s.path(manifestName), err)
	}
	s.manifest = m
	return nil
}

func (s *store) initialize(clusterID string) error {
	entries, err := s.fs.List(s.dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Name != lostAndFound && e.Name != identityName+tmpSuffix {
			return fmt.Errorf("%s is neither empty nor a backup: it has %q; use an empty directory", s.dir, e.Name)
		}
	}
	s.identity = identity{ID: rand.Text()[:12], ClusterID: clusterID}
	return s.writeDocument(identityName, s.identity)
}

func (s *store) readDocument(name string, into any) error {
	content, err := vfs.ReadFile(s.fs, s.path(name), backupManifestBytes)
	if err != nil {
		return err
	}
	if err := decodeDocument(content, into); err != nil {
		return fmt.Errorf("cannot use %s: %w", s.path(name), err)
	}
	return nil
}

func (s *store) writeDocument(name string, value any) error {
	content, err := encodeDocument(value)
	if err != nil {
		return err
	}
	if len(content) > backupManifestBytes {
		return fmt.Errorf("%s would have %d bytes, more than a restore reads", s.path(name), len(content))
	}
	temporary := s.path(name + tmpSuffix)
	options := vfs.ReplaceOptions{SyncDir: s.dir, Cleanup: vfs.RemoveIfIncomplete}
	return vfs.Replace(s.fs, temporary, s.path(name), options, func() error {
		return writeFile(s.fs, temporary, content, 0o600)
	})
}

func ignoreAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// writeFile writes and syncs a file. The mode is set before the content, which may be secret.
// Users outside the group get no access, whatever the original allowed.
func writeFile(fsys vfs.FS, path string, content []byte, mode fs.FileMode) error {
	f, err := fsys.OpenFile(path, vfs.Create|vfs.Truncate)
	if err != nil {
		return err
	}
	if err = unix.Fchmod(f.FD(), uint32(mode.Perm()&^0o007)); err != nil {
		err = &fs.PathError{Op: "chmod", Path: path, Err: err}
	} else if _, err = f.WriteAt(content, 0); err == nil {
		err = f.Datasync()
	}
	return errors.Join(err, f.Close())
}

// commit makes a backup the current one. Its chunks are synced already.
func (s *store) commit(m *manifest) error {
	if err := m.check(); err != nil {
		return err
	}
	if err := s.fs.SyncDir(s.path(chunksName)); err != nil {
		return err
	}
	return s.writeDocument(manifestName, m)
}

// sweep removes the chunks with a prefix that the manifest on disk does not name. It reads that
// file again, because a commit that reported an error may have replaced it.
func (s *store) sweep(prefix string) error {
	var m manifest
	if err := ignoreAbsent(s.readDocument(manifestName, &m)); err != nil {
		return err
	}
	if err := s.fs.SyncDir(s.dir); err != nil { // the manifest before it must not come back
		return err
	}
	needed := map[string]bool{}
	for _, p := range m.Partitions {
		for _, g := range p.Segments {
			for _, c := range g.Chunks {
				needed[c.Name] = true
			}
		}
	}
	entries, err := s.fs.List(s.path(chunksName))
	for _, e := range entries {
		if strings.HasPrefix(e.Name, prefix+"-") && strings.HasSuffix(e.Name, chunkSuffix) && !e.Dir && !needed[e.Name] {
			err = errors.Join(err, s.fs.Remove(s.path(chunksName, e.Name)))
		}
	}
	return err
}

// chunkWriter creates its file at the first write.
type chunkWriter struct {
	chunk
	store *store
	file  vfs.File
}

func (w *chunkWriter) write(p []byte) (err error) {
	if w.file == nil {
		w.Name = w.store.run + "-" + rand.Text()[:16] + chunkSuffix
		if w.file, err = w.store.fs.OpenFile(w.store.path(chunksName, w.Name), vfs.Create|vfs.Exclusive); err != nil {
			return err
		}
	}
	if _, err = w.file.WriteAt(p, w.SizeBytes); err == nil {
		w.SizeBytes, w.CRC = w.SizeBytes+int64(len(p)), crc32c.Update(w.CRC, p)
	}
	return err
}

// finish syncs what was written.
func (w *chunkWriter) finish() error {
	if w.file == nil {
		return nil
	}
	return errors.Join(w.file.Datasync(), w.file.Close())
}

// readChunk passes the bytes of a chunk to use, and then checks them.
func (s *store) readChunk(c chunk, use func([]byte) error) error {
	path := s.path(chunksName, c.Name)
	f, err := s.fs.OpenFile(path, vfs.ReadOnly)
	if err != nil {
		return fmt.Errorf("the backup is incomplete: %w", err)
	}
	defer func() { _ = f.Close() }() // only read from
	buffer, sum := make([]byte, max(min(c.SizeBytes, limits.BackupReadBytes), 0)), uint32(0)
	for at := int64(0); at < c.SizeBytes; at += int64(len(buffer)) {
		buffer = buffer[:min(int64(len(buffer)), c.SizeBytes-at)]
		if n, err := f.ReadAt(buffer, at); n < len(buffer) && err == io.EOF {
			return fmt.Errorf("the backup is damaged: %s has %d of %d bytes", path, at+int64(n), c.SizeBytes)
		} else if n < len(buffer) {
			return err
		}
		sum = crc32c.Update(sum, buffer)
		if err := use(buffer); err != nil {
			return err
		}
	}
	if sum != c.CRC {
		return fmt.Errorf("the backup is damaged: %s: %w", path, errChecksum)
	}
	return nil
}
