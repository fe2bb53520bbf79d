package userkeys

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"kaas/auth"
	"kaas/kube"
)

// followJAAS gives the line in a generated Secret the Secret's password. It comes before the new keys
// are stored, because the previous ones tell kaas's line from a user's own.
//
// Only a concurrent edit is an error. Any other failure must not keep a leaked password in force, so
// it becomes a note for the status.
func (k *Keeper) followJAAS(ctx context.Context, u *subject, source *secret, previous *auth.KeyRecord) (note string, err error) {
	generated := !u.known.explicit || ownedBy(source, u.Metadata.UID)
	password := string(source.Data[u.known.key])
	if !generated || u.known.key != "password" || !kube.IsOutdatedJAASLine(string(source.Data[kube.JAASKey]), u.KafkaName(), password, previous) {
		return "", nil
	}
	version, err := k.api.setSecretKey(ctx, source, kube.JAASKey, []byte(kube.JAASLine(u.KafkaName(), password)))
	switch {
	case err == nil:
		u.known.secretVersion = version
		return "", nil
	case apierrors.IsConflict(err):
		return "", err
	}
	k.logger.Warn("a Secret keeps a former password in "+kube.JAASKey+"; edit that key too", "secret", source.Name, "error", err)
	return fmt.Sprintf("%s in Secret %s has a former password, and the operator cannot change it; edit that key too", kube.JAASKey, source.Name), nil
}
