package server

import (
	"context"
	"errors"
	"log/slog"

	"kaas/admin/change"
	"kaas/auth"
	"kaas/kube"
	"kaas/logstore"
	"kaas/meta/config"
)

// devMode keeps everything in memory. It has no resources, users or trash.
type devMode struct {
	config *config.Broker
}

// logDirs ignores log.dirs, so that DescribeLogDirs and metrics name no directory that is unused.
func (devMode) logDirs() (dirs []string, inMemory bool) { return []string{"memory"}, true }

func (m devMode) prepareStore(context.Context, *Server, *logstore.Options) error {
	if m.config.ObjectStorageURL != "" {
		return errors.New("object.storage.url: dev mode keeps everything in memory and makes no backup; remove --dev or the key")
	}
	return nil
}

func (devMode) openResources(_ context.Context, s *Server) (resourceSetup, error) {
	return resourceSetup{
		resources: kube.DevStore{},
		backend:   change.Dev{DropTopic: func(ctx context.Context, topic string) error { return s.broker.DropTopic(ctx, topic) }},
	}, nil
}

func (devMode) runsReconcilers() bool { return false }

func (m devMode) openUsers(context.Context, auth.DirectoryOptions) (*auth.Directory, error) {
	if len(m.config.InitialUsers) > 0 {
		return nil, errors.New("KAFKA_CLIENT_USERS: dev mode has no users; remove --dev or the variable")
	}
	return auth.EmptyDirectory(), nil
}

func (devMode) readyAttributes() []any { return []any{slog.Bool("dev", true)} }
