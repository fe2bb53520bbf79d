package server

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"kaas/broker"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/layout"
	"kaas/logstore/volume"
	"kaas/meta"
	"kaas/meta/lineage"
	"kaas/registry/schemalog"
)

// openSchemaLog sets s.schemaLog if the registry is on. The broker tells the result when the
// partition comes and goes.
func (s *Server) openSchemaLog() (broker.SchemaOwner, error) {
	ids, err := s.openSchemaIDs()
	if err != nil {
		return nil, err
	}
	if !s.servesSchemas() {
		return &schemaIDSaver{ids: ids, logger: s.logger}, nil
	}
	restored, err := s.volumeRestore()
	if err != nil {
		return nil, err
	}
	o := schemalog.Options{
		Logger: s.logger, Images: s.images, Config: s.config, Restored: restored, IDs: ids,
		Create: s.createSchemaTopic, CheckEmpty: s.checkEmptySchemaTopic, TopicRestores: s.topicRestores,
	}
	if i := s.incarnation; i != nil {
		o.Cluster = &schemalog.Cluster{Peers: i.peers, Leader: i.schemaLeader, ConfirmFence: s.store.ConfirmFence}
	}
	s.schemaLog = schemalog.New(o)
	return schemaOwner{s.schemaLog}, nil
}

// homeVolume returns the home directory, or the root of a cluster's home volume.
func (s *Server) homeVolume() (_ vfs.Volume, dir string) {
	fsys, _ := s.store.TrashDir()
	notes := volume.AbsencesAt(fsys, s.store.Known().Home())
	return notes.Volume, filepath.Dir(notes.Dir)
}

func (s *Server) volumeRestore() (*lineage.RestoreNote, error) {
	if _, inMemory := s.mode.logDirs(); inMemory {
		return nil, nil
	}
	volume, dir := s.homeVolume()
	note, err := lineage.ReadRestoreNote(volume, filepath.Join(dir, layout.RestoreNoteName))
	return note, explainRestoreNote(err)
}

func (s *Server) topicRestores(id meta.UUID) ([]lineage.RestoreNote, error) {
	if _, inMemory := s.mode.logDirs(); inMemory {
		return nil, nil
	}
	volume, dir := s.homeVolume()
	notes, err := lineage.ReadTopicRestoreNotes(volume, filepath.Join(dir, layout.TrashName), id)
	return notes, explainRestoreNote(err)
}

func explainRestoreNote(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("the schema registry cannot tell whether it must skip ids: %w", err)
}

// schemaOwner implements broker.SchemaOwner.
type schemaOwner struct {
	log *schemalog.Log
}

func (o schemaOwner) SchemasAdded(log *logstore.Partition) { o.log.PartitionAdded(log) }
func (o schemaOwner) SchemasRemoved()                      { o.log.PartitionRemoved() }

// schemaLeader decides by the assignment, because the image lags while the API server is away.
func (i *incarnation) schemaLeader(topic meta.UUID) string {
	state := i.log.Current()
	if p, ok := state.Partition(topic, 0); ok && p.Holder != i.ID {
		if leader := state.Leader(p); leader != nil {
			return leader.PeerAddress
		}
	}
	return ""
}

func (s *Server) createSchemaTopic(ctx context.Context) error {
	if err := s.checkEarlierSchemaTopic(); err != nil {
		return err
	}
	return s.broker.TopicCreator.EnsureTopic(ctx, meta.SchemasTopic, 1, meta.SchemasTopicConfig())
}

func (s *Server) checkEmptySchemaTopic() error {
	if err := s.checkEarlierSchemaTopic(); err != nil {
		return fmt.Errorf("%w; turn the registry off to replace the empty topic", err)
	}
	return nil
}

// checkEarlierSchemaTopic finds the data of a topic _schemas that is not served. The advice for other
// topics ends with an explicit creation, which would not help here.
func (s *Server) checkEarlierSchemaTopic() error {
	if err := s.broker.CheckCreation(meta.SchemasTopic, true); err != nil {
		return errors.New(strings.TrimSuffix(err.Error(), ", or create the topic explicitly"))
	}
	return nil
}

// checkMirroredSchemas is stricter than checkMirroredName. The source may turn its registry on
// later, and a standby with a topic of its own would then never get a schema.
func (s *Server) checkMirroredSchemas(name string) error {
	if !s.config.IsSchemasTopic(name) || !s.mirror.MayCopy(name) {
		return nil
	}
	return errors.New("mirror.topics selects _schemas, so the registry waits for the copy; see kaas mirror status. " +
		"If the source has no registry, take the topic out of mirror.topics, or create it with cleanup.policy=compact")
}
