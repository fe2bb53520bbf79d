package admin

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/admin/change"
	"kaas/auth"
	"kaas/codec"
	"kaas/kube/rules"
	"kaas/meta"
)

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

// userChange edits a copy of a KafkaUser in place. It may be called several times.
type userChange func(*meta.KafkaUser) (changed bool, err error)

// userEdit returns the edit of a user's resource.
//
// With admin.compatibility=kafka, modify gets an empty user if there is none, which is created if
// modify fills it. A user that the broker created is removed when modify leaves it empty. In the
// default mode a missing user is meta.ErrNotFound.
func (a *Admin) userEdit(name string, modify userChange) *change.Edit {
	asKafka := a.Config.KafkaCompatibleAdmin()
	edit := &change.Edit{Kind: meta.KindUser, Name: name}
	edit.Apply = func(before meta.Object) (meta.Object, error) {
		var user *meta.KafkaUser
		switch {
		case before != nil:
			user = before.Clone().(*meta.KafkaUser)
		case asKafka:
			user = newUser(name, edit.Namesake != nil)
		case edit.Namesake != nil:
			return nil, &otherPrincipalError{user: name, resource: edit.Namesake}
		default:
			return nil, fmt.Errorf("KafkaUser of %s: %w", name, meta.ErrNotFound)
		}
		switch changed, err := modify(user); {
		case err != nil || !changed:
			return before, err
		case asKafka && a.removable(user):
			return nil, nil
		case before == nil:
			return user, checkUserName(name)
		}
		return user, nil
	}
	return edit
}

// write carries out the edits of a request that has no timeout.
func (a *Admin) write(r *codec.Request, edits ...*change.Edit) {
	a.writer.Write(r, change.Options{Source: rules.Request}, edits...)
}

// withoutResource says what to write for a user that admin requests can't make.
func (a *Admin) withoutResource(user string) string {
	where, labels := a.Backend.HowToCreate(), ""
	if cluster := a.Config.KubernetesClusterName; cluster != "" && a.Backend.InKubernetes() {
		labels = fmt.Sprintf(", labels: {kaas.io/cluster: %q}", cluster)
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
	case errors.Is(err, meta.ErrConflict) && !a.Backend.Transient(err):
		return fail(kerr.UnknownServerError, "the KafkaUser of %s keeps being modified concurrently: %s", user, err)
	}
	return a.asFailure(err)
}
