package operator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"kaas/kube/apistore"
	"kaas/kube/prefixes"
	"kaas/kube/userkeys"
	"kaas/meta"
)

// This file protects the resources that exist although the reconcilers' lists lack them.

// reservedNames is the reconcilers' store. It remembers what their lists lacked. Each kind has one
// reconciler, so its last list is the one by which that reconciler decides.
type reservedNames struct {
	*apistore.Store
	prefixes *prefixes.Rule
	// unseen has the last result of ListSeen for each meta.Kind.
	unseen sync.Map
}

// List implements meta.ResourceStore.
func (r *reservedNames) List(ctx context.Context, kind meta.Kind) ([]meta.Object, string, error) {
	objects, unseen, revision, err := r.ListSeen(ctx, kind)
	if err == nil {
		r.unseen.Store(kind, unseen)
	}
	return objects, revision, err
}

// check is kube.ReconcilerHooks.Reserved. A trusted namespace reserves nothing, because that would
// stop the whole cluster. The brokers keep the names that it has.
func (r *reservedNames) check(object meta.Object) error {
	last, _ := r.unseen.Load(object.ResourceKind())
	unseen, _ := last.(map[string]error)
	for _, namespace := range slices.Sorted(maps.Keys(unseen)) {
		_, byPrefix := r.prefixes.Allows(namespace, object)
		if byPrefix && errors.Is(unseen[namespace], meta.ErrForbidden) {
			return fmt.Errorf("this name may be in use in namespace %s, which the operator may not read; "+
				"restore the RoleBindings there, or remove it from kubernetes.watch.namespaces", namespace)
		}
	}
	return nil
}

// keysOfHidden keeps the keys of users that are refused or unseen. Only they tell whether a Secret or
// an admin request has set the password last, and the users of an unseen namespace still log in.
type keysOfHidden struct {
	*userkeys.Keeper
	// addHidden reports whether it has seen all users.
	addHidden func(uids map[string]bool) bool
}

// keepKeysOfHidden skips a store that is nil.
func keepKeysOfHidden(ctx context.Context, keeper *userkeys.Keeper, logger *slog.Logger, stores ...*apistore.Store) keysOfHidden {
	return keysOfHidden{keeper, func(uids map[string]bool) bool {
		for _, store := range stores {
			if store == nil {
				continue
			}
			// The reconciler's own store is listed again, because only this list says what it lacks.
			users, unseen, _, err := store.ListSeen(ctx, meta.KindUser)
			if err != nil {
				logger.Warn("cannot list the users; the keys of deleted users stay until the next list", "error", err)
			}
			if err != nil || len(unseen) > 0 {
				return false
			}
			for _, user := range users {
				uids[user.Meta().UID] = true
			}
		}
		return true
	}}
}

// Retain implements kube.UserPasswords.
func (k keysOfHidden) Retain(uids map[string]bool) {
	if k.addHidden(uids) {
		k.Keeper.Retain(uids)
	}
}
