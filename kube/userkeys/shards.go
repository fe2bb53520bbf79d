package userkeys

import (
	"context"
	"errors"
	"fmt"
	"maps"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"kaas/auth"
	"kaas/meta"
)

// shard is the Keeper's view of one key Secret.
type shard struct {
	name objectName
	// loaded is false until the Secret is read, and after a sign that it may have changed.
	loaded bool
	// metadata is that of the stored Secret. It is empty if there is none.
	metadata metav1.ObjectMeta
	records  auth.KeyRecords
	// staged are the records that Prepare has yet to store. It is nil outside Prepare.
	staged auth.KeyRecords
	// unusable says why the stored Secret must not be written.
	unusable error
	// incomplete says that the stored Secret lacks some of records.
	incomplete bool
	// edited says that somebody else has written the Secret since the last Flush.
	edited bool
	// ownVersions are the versions written here that the watch may still report.
	ownVersions map[string]bool

	// deleted are the uids of users whose records are to be removed.
	deleted map[string]bool
	// listed, unless nil, are the uids of a complete list whose other records are to be removed.
	listed map[string]bool
}

// observe takes in a resource version that the watch has reported.
func (s *shard) observe(version string) {
	switch {
	case version == s.metadata.ResourceVersion:
		clear(s.ownVersions)
	case !s.ownVersions[version]:
		s.loaded = false
	}
}

// load reads the Secret if it may have changed. Records that it has lost are kept, because they
// tell which keys in a spec are superseded.
func (k *Keeper) load(ctx context.Context, s *shard) error {
	if s.loaded {
		return nil
	}
	stored, err := k.api.getSecret(ctx, s.name)
	if err != nil {
		return err
	}
	merged, metadata := auth.KeyRecords{}, metav1.ObjectMeta{}
	s.unusable, s.incomplete = nil, false
	if stored != nil {
		found, err := recordsOf(stored)
		if s.incomplete = errors.Is(err, auth.ErrDamagedKeyRecords); s.incomplete {
			k.logger.Warn("a Secret of SCRAM keys is damaged; writing it again", "secret", s.name.name)
		} else {
			s.unusable = err
		}
		maps.Copy(merged, found)
		metadata = stored.ObjectMeta
	}
	for uid, keys := range s.records {
		if merged[uid] == nil {
			merged[uid], s.incomplete = keys, true
		}
	}
	s.edited = s.edited || s.records != nil && metadata.ResourceVersion != s.metadata.ResourceVersion
	s.loaded, s.metadata, s.records = true, metadata, merged
	return nil
}

// store replaces the Secret's records. The resource version makes it fail after somebody else's write.
func (k *Keeper) store(ctx context.Context, s *shard, next auth.KeyRecords) error {
	object := &secret{ObjectMeta: s.metadata, Type: keySecretType, Data: map[string][]byte{keySecretKey: next.Encode()}}
	if object.ResourceVersion == "" {
		object.ObjectMeta = k.newMetadata(s.name)
	}
	stored, err := k.api.putSecret(ctx, object)
	if err != nil {
		s.loaded = false // the write may have happened all the same
		return fmt.Errorf("cannot write Secret %s: %w", s.name.name, err)
	}
	s.metadata, s.records, s.incomplete = stored.ObjectMeta, next, false
	s.ownVersions[stored.ResourceVersion] = true
	return nil
}

// tidy removes the records of deleted users from the Secret, and restores those that it has lost.
func (k *Keeper) tidy(ctx context.Context, s *shard) error {
	if err := k.load(ctx, s); err != nil || s.unusable != nil {
		return err
	}
	if s.incomplete || len(s.deleted) > 0 || s.listed != nil {
		next := maps.Clone(s.records)
		maps.DeleteFunc(next, func(uid string, r *auth.KeyRecord) bool {
			// A list may be from the middle of a restore, so a record that a user could inherit stays.
			return k.users[uid] == nil && (s.deleted[uid] || s.listed != nil && !s.listed[uid] && r.User == "")
		})
		if s.incomplete || len(next) < len(s.records) {
			if err := k.store(ctx, s, next); err != nil {
				return err
			}
		}
	}
	clear(s.deleted)
	s.listed = nil
	return nil
}

func (k *Keeper) newMetadata(name objectName) metav1.ObjectMeta {
	labels := map[string]string{"app.kubernetes.io/managed-by": "kaas-operator"}
	if k.clusterName != "" {
		labels[meta.ClusterLabel] = k.clusterName
	}
	return metav1.ObjectMeta{Namespace: name.namespace, Name: name.name, Labels: labels}
}
