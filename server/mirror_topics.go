package server

import (
	"context"
	"errors"
	"slices"

	"kaas/archive/bucket"
	"kaas/logstore/checkpoint"
	"kaas/logstore/volume"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/mirror"
	"kaas/mirror/report"
)

// mirrorStorage returns what the copier needs to know of the volume.
func (s *Server) mirrorStorage() (mirror.Storage, error) {
	if s.config.MirrorSourceConfig == "" {
		return mirror.Storage{}, nil
	}
	fsys, _ := s.store.TrashDir()
	home := s.store.Known().Home()
	gate := &mirror.TopicIDGate{Logger: s.logger, Bucket: mirror.Bucket{Notes: volume.AbsencesAt(fsys, home)}}
	if s.bucket != nil {
		gate.Bucket.Committed, gate.Bucket.Flush = s.committedCut, s.flushCut
	}
	self := report.Site{Cluster: s.store.ClusterID()}
	switch mode := s.mode.(type) {
	case *clusterMode:
		gate.Volume = mirror.SharedVolume{Log: s.incarnation.log}
		self.Volume = s.incarnation.pool.Home().ID
	case *standaloneMode:
		gate.Volume = mirror.StandaloneVolume{Resources: mode.files, Logs: s.store, Trash: s.trash}
		properties, _, err := checkpoint.ReadMeta(fsys, home)
		if err != nil {
			return mirror.Storage{}, err
		}
		self.Volume = properties.DirectoryID
	}
	return mirror.Storage{Self: self, IDs: gate}, nil
}

func (s *Server) committedCut() *bucket.Cut {
	if archiver := s.archiver.Load(); archiver != nil {
		return archiver.Committed()
	}
	return nil
}

func (s *Server) flushCut(ctx context.Context) error {
	if archiver := s.archiver.Load(); archiver != nil {
		return archiver.Flush(ctx)
	}
	return errors.New("this broker does not run the archiver")
}

// mirrorTopicID lets no client choose an id.
func (s *Server) mirrorTopicID(principal, topic string) meta.UUID {
	if principal != mirrorPrincipal {
		return meta.ZeroUUID
	}
	return s.mirror.NewTopicID(topic)
}

// checkMirroredName lets KAFKA_CREATE_TOPICS pass, which is an explicit request before the start.
func (s *Server) checkMirroredName(name string) error {
	initial := slices.ContainsFunc(s.config.InitialTopics, func(t config.InitialTopic) bool { return t.Name == name })
	if initial && !s.mirror.Started() {
		return nil
	}
	return s.mirror.CheckAutoCreation(name)
}
