package userkeys

// A refused spec leaves the last accepted one in force, so the Secret of that one still has to hold.

import (
	"context"
	"maps"
	"slices"

	"kaas/auth"
	"kaas/meta"
)

// maxKeysTried limits the key derivations for a Secret with many entries.
const maxKeysTried = 32

// FollowFormer implements kube.UserPasswords. It only replaces keys that the user has, and neither
// generates a Secret nor reads one that no accepted spec has named.
func (k *Keeper) FollowFormer(ctx context.Context, user *meta.KafkaUser) error {
	ofSpec, _ := auth.ParseSpecKeys(user) // an edit supersedes also the keys that cannot be read
	u := k.newSubject(user, ofSpec)
	named := u.known
	if u.known = k.users[user.Metadata.UID]; u.known == nil {
		if user.Status.Secret == "" {
			return nil
		}
		u.known = &knownUser{resource: named.resource, secret: objectName{u.object.namespace, user.Status.Secret}}
		k.users[user.Metadata.UID] = u.known
	}
	if u.known.settled {
		return nil
	}
	u.known.former = true
	err := k.followFormer(ctx, u, named)
	u.known.settled = err == nil
	return err
}

func (k *Keeper) followFormer(ctx context.Context, u *subject, named *knownUser) error {
	if err := k.load(ctx, u.shard); err != nil {
		return err
	}
	derived := u.shard.records[u.Metadata.UID]
	if derived == nil || u.shard.unusable != nil || checkSecretName(u.known.secret.name).Problem != "" {
		return nil
	}
	source, err := k.api.getSecret(ctx, u.known.secret)
	if err != nil || source == nil {
		u.known.secretVersion = ""
		return err
	}
	u.known.secretVersion = source.ResourceVersion
	if u.known.key == "" {
		u.findKey(source, derived, named)
	}
	if usable, err := k.mayUse(ctx, u, source); !usable {
		return err
	}
	_, err = k.followPassword(ctx, u, source, derived) // the status has the refusal, and no other problem
	return err
}

// findKey works out the last accepted spec's key after a start, since the status has only the Secret.
// The key that still has the password comes first, because the refused edit may have named another.
func (u *subject) findKey(source *secret, derived *auth.KeyRecord, named *knownUser) {
	generated := ownedBy(source, u.Metadata.UID)
	keys := append([]string{named.key}, slices.Sorted(maps.Keys(source.Data))...)
	for _, key := range keys[:min(len(keys), maxKeysTried)] {
		if password := string(source.Data[key]); derived.Revokes(password) || !derived.IsRequested() && derived.Credential().Matches(password) {
			u.known.key, u.known.explicit = key, !generated
			return
		}
	}
	switch {
	case generated:
		u.known.key = "password"
	case named.secret == u.known.secret:
		u.known.key, u.known.explicit = named.key, named.explicit
	}
}
