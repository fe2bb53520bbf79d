package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth"
	"kaas/meta"
)

// With admin.compatibility=kafka a user exists, as in Kafka, for as long as it has a credential, an
// ACL or a quota. This file creates and removes the KafkaUsers for that.

const (
	// createdByAnnotation marks the KafkaUsers that the broker may remove.
	createdByAnnotation = "kaas.io/created-by"
	createdByBroker     = "broker"
)

// userChange edits a KafkaUser in place. It may be called several times, each with a fresh copy.
type userChange func(*meta.KafkaUser) (changed bool, err error)

// createUser applies change to an empty user and stores the result. It returns nil if there is
// nothing to store, and meta.ErrConflict if another writer created the user first.
func (a *Admin) createUser(ctx context.Context, name string, change userChange) (*meta.KafkaUser, error) {
	user := &meta.KafkaUser{APIVersion: meta.APIVersion, Kind: meta.KindUser}
	user.Metadata = meta.ObjectMeta{Name: meta.UserResourceName(name), Annotations: map[string]string{createdByAnnotation: createdByBroker}}
	if user.Metadata.Name != name {
		user.Spec.UserName = name
	}
	if changed, err := change(user); err != nil || !changed || a.removable(user) {
		return nil, err
	}
	if err := checkUserName(name); err != nil {
		return nil, err
	}
	if !a.RemoteStore && user.Spec.Authorization == "" {
		// The reconciler would find no fault, so its status need not be a second write of the file.
		// It still judges the user, and corrects the status if a Secret has the user's name.
		user.Status.ObservedGeneration = 1
		user.Status.Conditions = meta.StampConditions(time.Now(), 1, nil, meta.Reconciled())
	}
	stored, err := asResource[*meta.KafkaUser](a.Resources.Create(ctx, user))
	if !errors.Is(err, meta.ErrAlreadyExists) {
		return stored, err
	}
	if holder, err := asResource[*meta.KafkaUser](a.Resources.Get(ctx, meta.KindUser, user.Metadata.Name)); err == nil && holder.KafkaName() != name {
		user.Metadata.Name, user.Spec.UserName = fallbackUserResource(name), name
		stored, err := asResource[*meta.KafkaUser](a.Resources.Create(ctx, user))
		if !errors.Is(err, meta.ErrAlreadyExists) {
			return stored, err
		}
	}
	return nil, fmt.Errorf("KafkaUser %s: %w", user.Metadata.Name, meta.ErrConflict)
}

// checkUserName refuses the names that a manifest cannot hold unchanged.
func checkUserName(name string) error {
	if name == "" || !utf8.ValidString(name) {
		return fail(kerr.InvalidRequest, "A user name must be valid UTF-8 and not empty.")
	}
	return nil
}

// fallbackUserResource is the resource name of a user whose usual one belongs to a KafkaUser with
// another spec.userName.
func fallbackUserResource(name string) string { return meta.UserResourceName(auth.UserPrefix + name) }

// removeUser deletes a user unless it was edited since it was read.
func (a *Admin) removeUser(ctx context.Context, user *meta.KafkaUser) (*meta.KafkaUser, error) {
	if err := a.Resources.DeleteUnchanged(ctx, user); err != nil {
		return nil, err
	}
	// No version has this generation, so awaitUsers waits for the deletion itself.
	user.Metadata.Generation = math.MaxInt64
	return user, nil
}

// removable reports whether the broker created the user and nothing is left in it. Any label or
// annotation of somebody else, such as that of kubectl apply, shows that the user was declared since.
func (a *Admin) removable(user *meta.KafkaUser) bool {
	spec := &user.Spec
	if len(spec.Authentication)+len(spec.Quotas)+len(spec.Template)+len(spec.Unresolved) > 0 || !withoutACLs(spec.Authorization) {
		return false
	}
	for key := range user.Metadata.Labels {
		if key != meta.ClusterLabel {
			return false
		}
	}
	own := map[string]string{createdByAnnotation: createdByBroker}
	if a.Config.AdminArgoCDEnabled {
		group, _, _ := strings.Cut(meta.APIVersion, "/")
		maps.Copy(own, a.Config.ArgoCDAnnotations(group, string(meta.KindUser), user.Metadata.Namespace, user.Metadata.Name))
	}
	for key, value := range user.Metadata.Annotations {
		if ours, ok := own[key]; !ok || value != ours {
			return false
		}
	}
	return user.Metadata.Annotations[createdByAnnotation] == createdByBroker
}

// withoutACLs compares text, because Raw is canonical and may hold thousands of entries.
func withoutACLs(authorization meta.Raw) bool {
	switch authorization {
	case "", `{}`, `{"type":"simple"}`, `{"acls":[]}`, `{"acls":[],"type":"simple"}`:
		return true
	}
	return false
}
