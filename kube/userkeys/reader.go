package userkeys

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"kaas/auth"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/internal/parallel"
	"kaas/internal/vfs"
	"kaas/kube/rules"
	"kaas/meta"
)

const (
	// keysLoadTimeout is the longest that a starting broker waits for the keys before it uses the
	// copy on its volume.
	keysLoadTimeout = 2 * time.Second
	// keysSaveInterval is the shortest time between two writes of that copy.
	keysSaveInterval = 250 * time.Millisecond
)

// Reader gives a broker the keys in the key Secrets. It keeps a copy in a file, so that users can
// log in after a restart without an API server.
//
// The keys of a Secret that is deleted or damaged stay in force: the operator writes it again, and
// a login ends with its KafkaUser in any case.
type Reader struct {
	api         api
	namespace   string
	clusterName string
	file        string
	logger      *slog.Logger

	shards [limits.KeySecrets]atomic.Pointer[readShard]
	// unsaved has capacity 1.
	unsaved chan struct{}
}

type readShard struct {
	version string // empty if the records come from the file
	records auth.KeyRecords
}

var _ auth.DerivedKeys = (*Reader)(nil)

// NewReader returns a Reader that keeps its copy in file. It makes no request.
func NewReader(o Options, file string) *Reader {
	return newReader(apiServer{o}, o.Client.Namespace, o, file)
}

func newReader(api api, namespace string, o Options, file string) *Reader {
	r := &Reader{api: api, namespace: namespace, clusterName: o.ClusterName, file: file, logger: o.Logger, unsaved: make(chan struct{}, 1)}
	for i := range r.shards {
		r.shards[i].Store(&readShard{records: auth.KeyRecords{}})
	}
	return r
}

func (r *Reader) secretName(shard int) objectName {
	return objectName{r.namespace, keySecretName(r.clusterName, shard)}
}

// Record implements auth.DerivedKeys.
func (r *Reader) Record(uid string) *auth.KeyRecord {
	return r.shards[shardOf(uid)].Load().records[uid]
}

// Expected implements auth.DerivedKeys. A broker cannot read the user's Secret. If the user names
// one, or has a mark from one, the broker counts on it until the operator reports that there is none.
func (r *Reader) Expected(user *meta.KafkaUser) bool {
	_, _, explicit := rules.PasswordSecret(user)
	if !explicit && !auth.IsMarked(user) {
		return false
	}
	return len(user.Status.Conditions) == 0 || user.Status.Secret != ""
}

// Load implements auth.DerivedKeys. It asks the API server even if there is a copy, so that a
// password that was replaced while the broker was down is not accepted for a moment.
func (r *Reader) Load(ctx context.Context) {
	if err := r.loadFile(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.logger.Warn("cannot read the saved SCRAM keys; logins depend on the API server", "file", r.file, "error", err)
	}
	ctx, cancel := context.WithTimeout(ctx, keysLoadTimeout)
	defer cancel()
	var requests sync.WaitGroup
	var firstError sync.Once
	for i := range r.shards {
		requests.Go(func() {
			s, err := r.api.getSecret(ctx, r.secretName(i))
			if err != nil {
				firstError.Do(func() {
					r.logger.Warn("cannot read the SCRAM keys from the API server; using the saved ones and retrying", "error", err)
				})
			} else if s != nil {
				r.take(i, s)
			}
		})
	}
	requests.Wait()
}

func (r *Reader) loadFile() error {
	text, err := os.ReadFile(r.file)
	if err != nil {
		return err
	}
	saved, err := auth.DecodeKeyRecords(text)
	for uid, keys := range saved {
		r.shards[shardOf(uid)].Load().records[uid] = keys
	}
	return err
}

// take puts a version of a key Secret in force, and reports whether it was a new one.
func (r *Reader) take(shard int, s *secret) bool {
	if r.shards[shard].Load().version == s.ResourceVersion {
		return false
	}
	found, err := recordsOf(s)
	if err != nil {
		r.logger.Warn("cannot use a Secret of SCRAM keys; the previous keys stay in force", "secret", s.Name, "error", err)
		return false
	}
	r.shards[shard].Store(&readShard{s.ResourceVersion, found})
	r.markUnsaved()
	return true
}

func (r *Reader) markUnsaved() {
	parallel.Signal(r.unsaved)
}

// Watch implements auth.DerivedKeys. It also keeps the file up to date.
func (r *Reader) Watch(ctx context.Context, changed func()) {
	var watches sync.WaitGroup
	for i := range r.shards {
		watches.Go(func() {
			r.api.watchSecret(ctx, r.secretName(i), func(s *secret) {
				if r.take(i, s) {
					changed()
				}
			})
		})
	}
	failing := false
	for ctx.Err() == nil {
		select {
		case <-r.unsaved:
			failing = r.save(failing)
		case <-ctx.Done():
		}
		clock.Sleep(ctx, keysSaveInterval)
	}
	watches.Wait()
	if len(r.unsaved) > 0 {
		r.save(failing)
	}
}

// save reports whether it failed. It logs only the first failure of a series.
func (r *Reader) save(failedBefore bool) (failed bool) {
	all := auth.KeyRecords{}
	for i := range r.shards {
		maps.Copy(all, r.shards[i].Load().records)
	}
	err := writePrivateFile(r.file, all.Encode())
	if err != nil {
		r.markUnsaved()
		if !failedBefore {
			r.logger.Warn("cannot save the SCRAM keys for a restart without the API server; retrying", "file", r.file, "error", err)
		}
	}
	return err != nil
}

// writePrivateFile replaces a file atomically and durably. vfs.WriteFileAtomic would make it
// readable for the group.
func writePrivateFile(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return err
	}
	file, err := os.OpenFile(path+".tmp", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	options := vfs.ReplaceOptions{SyncDir: filepath.Dir(path), Cleanup: vfs.KeepTemporary}
	return vfs.ReplaceFile(vfs.OS, file, path, content, options)
}
