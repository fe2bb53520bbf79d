package server

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/volume"
	"kaas/meta"
	"kaas/mirror"
	"kaas/registry/schemaids"
	"kaas/registry/schemalog"
)

const idsNotSaved = "the highest ids of _schemas are not saved; do not delete that topic"

// openSchemaIDs returns the volume's marks, or nil in dev mode. It runs also with the registry off, and
// before anything can delete _schemas or purge it from the trash.
func (s *Server) openSchemaIDs() (*schemaids.Dir, error) {
	if _, inMemory := s.mode.logDirs(); inMemory {
		return nil, nil
	}
	volume, home := s.homeVolume()
	ids := schemaids.At(volume, home)
	known, err := ids.Read()
	if err != nil {
		return nil, fmt.Errorf("cannot read the highest schema ids: %w", err)
	}
	// This precedes MarkFiles, because a standby from before the marks has the ids of its source.
	if s.config.MirrorSourceConfig != "" && known.PrecedeMirror() && !s.config.MirrorBesideSchemas {
		return nil, fmt.Errorf("mirror.source.config: schemas were registered in %s before, %s", home, mirror.SharedSchemaIDs)
	}
	// A registry keeps the marks up to date, once they exist.
	if !s.servesSchemas() || len(known) == 0 {
		dirs, err := s.dirsWithSchemas(volume)
		if err = errors.Join(err, schemalog.MarkFiles(ids, volume, dirs)); err != nil {
			s.logger.Error(idsNotSaved, slog.Any("error", err))
		}
	}
	if s.config.MirrorSourceConfig != "" {
		// A broker must start on a full volume. The registry sets the mark too, when it sees a copy.
		if err := ids.NoteMirror(known); err != nil {
			s.logger.Warn("cannot note the mirror for the schema registry", slog.Any("error", err))
		}
	}
	return ids, nil
}

// dirsWithSchemas returns the log directories that may have a topic _schemas. In a cluster those are
// all brokers', since the trash stays with a holder that has gone.
func (s *Server) dirsWithSchemas(vol vfs.Volume) (dirs []string, err error) {
	i := s.incarnation
	if i == nil {
		return s.store.Dirs(), nil
	}
	exists := false
	for _, t := range i.log.Current().Topics {
		exists = exists || t.Name == meta.SchemasTopic
	}
	if !exists {
		return nil, nil
	}
	for _, v := range i.pool.Volumes() {
		parent := filepath.Join(v.Path, volume.IncarnationsName)
		entries, listErr := vol.List(parent)
		err = errors.Join(err, listErr)
		for _, e := range entries {
			if e.Dir {
				dirs = append(dirs, filepath.Join(parent, e.Name))
			}
		}
	}
	return dirs, err
}

// schemaIDSaver takes the place of schemaOwner while the registry is off. Another registry or a mirror
// may write the topic then, so its ids are saved whenever it stops being served here.
type schemaIDSaver struct {
	ids    *schemaids.Dir
	logger *slog.Logger
	log    *logstore.Partition // belongs to the observer's goroutine
}

func (o *schemaIDSaver) SchemasAdded(log *logstore.Partition) { o.log = log }

func (o *schemaIDSaver) SchemasRemoved() {
	if o.ids == nil || o.log == nil {
		return
	}
	if err := schemalog.MarkLog(o.ids, o.log); err != nil && !errors.Is(err, logstore.ErrFenced) {
		o.logger.Error(idsNotSaved, slog.Any("error", err))
	}
	o.log = nil
}
