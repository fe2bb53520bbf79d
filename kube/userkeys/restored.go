package userkeys

// A restore from a backup, as by Velero, gives every object a new uid and drops ownerReferences.
// This file connects a restored user with its Secret and its keys again.

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"kaas/auth"
	"kaas/meta"
)

const adopterAnnotation = "kaas.io/user-uid"

// adopt reports whether a Secret without owners is the generated Secret of this user.
//
// The operator leaves a Secret's metadata alone, so the user does not become the owner, and the Secret
// outlives the user. A marker Secret names the first user that adopts it. Without that, a later
// user of the same name would get the password of a deleted one.
func (k *Keeper) adopt(ctx context.Context, u *subject, source *secret) (bool, error) {
	if len(source.OwnerReferences) > 0 || source.Annotations[meta.UserAnnotation] != u.object.name || source.Labels[meta.ClusterLabel] != k.clusterName {
		return false, nil
	}
	name := objectName{u.object.namespace, "kaas-adopted-" + string(source.UID)}
	marker, err := k.api.getSecret(ctx, name)
	if err != nil || marker != nil {
		return err == nil && marker.Annotations[adopterAnnotation] == u.Metadata.UID, err
	}
	marker = &secret{ObjectMeta: k.newMetadata(name), Type: "kaas.io/adoption"}
	marker.Annotations = map[string]string{adopterAnnotation: u.Metadata.UID}
	marker.Labels["velero.io/exclude-from-backup"] = "true" // its uids mean nothing after a restore
	marker.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Secret", Name: source.Name, UID: source.UID}}
	if _, err := k.api.putSecret(ctx, marker); err != nil {
		return false, fmt.Errorf("cannot create Secret %s: %w", name.name, err)
	}
	k.logger.Info("a restored Secret was adopted by its user", "resource", u.Metadata.Name, "secret", source.Name)
	return true, nil
}

// tag is a short hash of a user's name, because a full key Secret has no space for names.
func (n objectName) tag() string {
	sum := sha256.Sum256([]byte(n.namespace + "/" + n.name))
	return base64.RawURLEncoding.EncodeToString(sum[:6])
}

// recordOf returns the user's record. A user with keys in its spec that has none gets the record
// of its former uid, if the key Secrets were restored: only that tells which password is newer.
func (k *Keeper) recordOf(ctx context.Context, u *subject) (*auth.KeyRecord, error) {
	if own := u.shard.records[u.Metadata.UID]; own != nil || !u.hasKeys() {
		return own, nil
	}
	tag := u.object.tag()
	for i := range k.shards {
		s := &k.shards[i]
		if err := k.load(ctx, s); err != nil {
			return nil, err
		}
		for uid, former := range s.records {
			if former.User == tag && !s.deleted[uid] {
				u.formerUID = uid
				return former, nil
			}
		}
	}
	return nil, nil
}
