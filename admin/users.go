package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth"
	"kaas/codec"
	"kaas/meta"
)

// findUser reads the resource of a Kafka user name: the one that is in force, else
// the one that an admin request would have made.
func (a *Admin) findUser(ctx context.Context, user string) (*meta.KafkaUser, error) {
	resource := meta.UserResourceName(user)
	if account := a.Users.Account(user); account != nil {
		resource = account.Resource
	}
	found, err := asResource[*meta.KafkaUser](a.Resources.Get(ctx, meta.KindUser, resource))
	if err != nil || found.KafkaName() == user {
		return found, err
	}
	taken := &otherPrincipalError{user: user, resource: found}
	found, err = asResource[*meta.KafkaUser](a.Resources.Get(ctx, meta.KindUser, fallbackUserResource(user)))
	if errors.Is(err, meta.ErrNotFound) || err == nil && found.KafkaName() != user {
		return nil, taken
	}
	return found, err
}

// otherPrincipalError is meta.ErrNotFound for a user whose name is that of another principal's
// resource. The usual advice to create that resource would replace the other user.
type otherPrincipalError struct {
	user     string
	resource *meta.KafkaUser
}

func (e *otherPrincipalError) Unwrap() error { return meta.ErrNotFound }

func (e *otherPrincipalError) Error() string {
	return fmt.Sprintf("no KafkaUser for principal %s: KafkaUser %s is the principal %s. "+
		"Name that one, or create a KafkaUser with another name and spec.userName: %q",
		auth.UserPrefix+e.user, e.resource.Metadata.Name, auth.UserPrefix+e.resource.KafkaName(), e.user)
}

// changeUser changes a user's resource by one write with the resourceVersion that was read, and
// starts again after a conflict. The result is for awaitUsers.
//
// With admin.compatibility=kafka, change gets an empty user if there is none. That user is created
// if change fills it; otherwise the result is nil. A user that the broker created is removed when
// change leaves it empty. In the default mode a missing user is meta.ErrNotFound.
func (a *Admin) changeUser(r *codec.Request, user string, change userChange) (stored *meta.KafkaUser, err error) {
	ctx, cancel := a.storeContext(r, noTimeout)
	defer cancel()
	for attempts := 1; ; attempts++ {
		a.callStore(func() { stored, err = a.tryUserChange(ctx, r, user, change) })
		if !errors.Is(err, meta.ErrConflict) || !a.retryConflict(ctx, attempts) {
			return stored, err
		}
	}
}

func (a *Admin) tryUserChange(ctx context.Context, r *codec.Request, user string, change userChange) (*meta.KafkaUser, error) {
	asKafka := a.Config.KafkaCompatibleAdmin()
	resource, err := a.findUser(ctx, user)
	if asKafka && errors.Is(err, meta.ErrNotFound) {
		return a.createUser(ctx, user, change)
	}
	if err != nil {
		return nil, err
	}
	if changed, err := change(resource); err != nil || !changed {
		return resource, err
	}
	if asKafka && a.removable(resource) {
		if resource, err = a.removeUser(ctx, resource); err == nil {
			a.Logger.Info("a request deleted a user", "user", user, "resource", resource.Metadata.Name, r.Caller())
		}
	} else {
		resource, err = asResource[*meta.KafkaUser](a.Resources.Update(ctx, resource))
	}
	if asKafka && errors.Is(err, meta.ErrNotFound) { // another request removed it since the read
		return nil, fmt.Errorf("KafkaUser of %s: %w", user, meta.ErrConflict)
	}
	return resource, err
}

// rewriteUser reads a user's resource and writes it, and does it again when somebody
// else was faster. It returns what is stored then.
func (a *Admin) rewriteUser(r *codec.Request, user string, write func(context.Context, *meta.KafkaUser) (meta.Object, error)) (stored *meta.KafkaUser, err error) {
	ctx, cancel := a.storeContext(r, noTimeout)
	defer cancel()
	for attempts := 1; ; attempts++ {
		a.callStore(func() {
			if stored, err = a.findUser(ctx, user); err == nil {
				stored, err = asResource[*meta.KafkaUser](write(ctx, stored))
			}
		})
		if !errors.Is(err, meta.ErrConflict) || !a.retryConflict(ctx, attempts) {
			return stored, err
		}
	}
}

// awaitUsers waits until the users are in force, at most a moment: a change that
// is stored is accepted, however slow the rest is.
func (a *Admin) awaitUsers(r *codec.Request, changed []*meta.KafkaUser) {
	if len(changed) == 0 {
		return
	}
	a.awaitChange(r, storedChange{await: func(ctx context.Context) error {
		for _, user := range changed {
			if user == nil {
				continue
			}
			if err := a.Users.Await(ctx, user); err != nil {
				return err
			}
		}
		return nil
	}})
}

// withoutResource says what to write for a user that admin requests can't make.
func (a *Admin) withoutResource(user string) string {
	where := ""
	if a.ResourcesDir != "" {
		where = ", for example as a file below " + a.ResourcesDir
	}
	labels := ""
	if a.RemoteStore {
		where = ", for example with kubectl apply in the broker's namespace"
		if cluster := a.Config.KubernetesClusterName; cluster != "" {
			labels = fmt.Sprintf(", labels: {kaas.io/cluster: %q}", cluster)
		}
	}
	resource, spec := meta.UserResourceName(user), "{}"
	if resource != user {
		spec = fmt.Sprintf("{userName: %q}", user)
	}
	return fmt.Sprintf("no KafkaUser for principal %s%s: admin requests change users and do not create them, unless admin.compatibility=kafka is set. Create that resource first%s: "+
		"{apiVersion: %s, kind: %s, metadata: {name: %s%s}, spec: %s}", auth.UserPrefix, user, where, meta.APIVersion, meta.KindUser, resource, labels, spec)
}

// userFailure maps errors about a user's resource; notFound is the code of a user
// that does not exist.
func (a *Admin) userFailure(user string, err error, notFound *kerr.Error) *failure {
	var known *failure
	var other *otherPrincipalError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &known):
		return known
	case errors.As(err, &other):
		return fail(notFound, "%s", other)
	case errors.Is(err, meta.ErrNotFound):
		return fail(notFound, "%s", a.withoutResource(user))
	case errors.Is(err, meta.ErrConflict) && !a.RemoteStore:
		return fail(kerr.UnknownServerError, "the KafkaUser of %s keeps being modified concurrently: %s", user, err)
	}
	return a.asFailure(err)
}
