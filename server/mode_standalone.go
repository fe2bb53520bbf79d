package server

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"kaas/admin/change"
	"kaas/auth"
	"kaas/cluster/sharedvolume"
	"kaas/cluster/trash"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/kube/cache"
	"kaas/kube/filestore"
	"kaas/logstore"
	"kaas/logstore/layout"
	"kaas/meta"
	"kaas/meta/config"
)

// standaloneMode keeps data in log.dirs and resources in YAML files, and runs the reconcilers itself.
type standaloneMode struct {
	config *config.Broker
	forced bool             // see Options.ForceStandalone
	files  *filestore.Store // set by openResources
	gap    meta.ACLGapSignal
}

func (m *standaloneMode) logDirs() (dirs []string, inMemory bool) { return m.config.LogDirs, false }

func (m *standaloneMode) fileSystem() vfs.FS {
	if m.config.Ephemeral {
		return vfs.Unsynced
	}
	return vfs.OS
}

// prepareStore takes a cluster's volumes back, but only when asked to.
func (m *standaloneMode) prepareStore(ctx context.Context, s *Server, options *logstore.Options) error {
	options.FS = m.fileSystem()
	if m.forced {
		if err := exportTrash(m.config.LogDirs, s.logger); err != nil {
			return fmt.Errorf("the cluster's trash: %w", err)
		}
		return sharedvolume.ToStandalone(ctx, m.config.LogDirs, m.config.NodeID, s.logger)
	}
	for _, dir := range m.config.LogDirs {
		if _, err := os.Stat(filepath.Join(dir, "incarnations")); err == nil {
			return usedInClusterMode(filepath.Join(dir, "incarnations"))
		}
	}
	return nil
}

func usedInClusterMode(evidence string) error {
	return fmt.Errorf("%s shows that this directory was used in cluster mode, so its manifests may be missing or have an old retention. "+
		"Start with --kubeconfig or MY_POD_NAME, or check the manifests and add --standalone", evidence)
}

func (m *standaloneMode) openResources(_ context.Context, s *Server) (_ resourceSetup, err error) {
	if cached := filepath.Join(s.store.Known().Home(), layout.KubernetesName); !m.forced && cache.Exists(vfs.OS, cached) {
		return resourceSetup{}, usedInClusterMode(cached)
	}
	dir := s.store.Known().Resources()
	if absolute, err := filepath.Abs(dir); err == nil {
		dir = absolute
	}
	bin := trash.Open(s.store, s.logger)
	vetRemoval := func(topic *meta.KafkaTopic) error { return change.VetRemoval(m.config, &s.policies, topic) }
	m.files, err = filestore.Open(filestore.Options{
		Dir: dir, FS: m.fileSystem(), Logger: s.logger, VetRemoval: vetRemoval, Memory: s.manifestMemory(&m.gap),
		// A user has only 128 inotify instances by default, and tests run many brokers at once.
		NoNotify:   m.config.Ephemeral,
		Restorable: func(topic string, id meta.UUID) bool { return bin.Restorable(topic, id, time.Now()) },
		Records:    topicRecords{s.store, bin},
	})
	if err != nil {
		return resourceSetup{}, err
	}
	s.onStop("the resource store", bounded(limits.StopStepTimeout, m.files.Close))
	resourceMetrics(s.registry, m.files)
	bin.Departed = m.files.DepartedTopics
	var store meta.ResourceStore = m.files
	if s.wrapResources != nil {
		store = s.wrapResources(store)
	}
	return resourceSetup{
		resources: store,
		trash:     bin, vetRemoval: vetRemoval, checkAutoCreation: m.checkAutoCreation,
		backend: change.Files{
			Storage: change.Storage{Store: store, Trash: standaloneTrash{topicRecords{s.store, bin}, m.files}, CheckWrite: m.files.CheckWrite},
			Dir:     dir, Configs: m.files,
		},
	}, nil
}

// checkAutoCreation keeps clients from auto-creating a topic whose manifest has a mistake. The new
// resource would win over the corrected file, with the default retention.
func (m *standaloneMode) checkAutoCreation(topic string) error {
	if file := m.files.UnreadableFileNaming(topic); file != "" {
		return fmt.Errorf("%s cannot be read and may hold topic %s; correct the file", file, topic)
	}
	return nil
}

func (*standaloneMode) runsReconcilers() bool { return true }

// openUsers fails if ACLs that cannot be read would leave their topics open to everybody.
func (m *standaloneMode) openUsers(ctx context.Context, options auth.DirectoryOptions) (*auth.Directory, error) {
	if m.config.EnforcesACLs() && m.config.AllowEveryoneIfNoACLFound {
		if file := m.files.UnreadableFileWithACLs(); file != "" {
			return nil, fmt.Errorf("%s cannot be read and may hold ACLs; with allow.everyone.if.no.acl.found=true their resources would be open to everybody. Correct or remove the file", file)
		}
	}
	options.Gap = &m.gap
	users, err := auth.StartDirectory(ctx, options)
	if err != nil {
		return nil, fmt.Errorf("users: %w", err)
	}
	return users, nil
}

func (m *standaloneMode) readyAttributes() []any {
	if m.config.Ephemeral {
		return []any{slog.Bool("ephemeral", true)}
	}
	return nil
}
