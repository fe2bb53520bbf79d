package apistore

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"kaas/meta"
)

var errNoResponse = errors.New("the Kubernetes API server did not respond in time")

// notInstalledError adds meta.ErrNotInstalled to an error, and keeps its text.
type notInstalledError struct{ error }

func (e notInstalledError) Unwrap() []error { return []error{e.error, meta.ErrNotInstalled} }

func markNotInstalled(kind meta.Kind, err error) error {
	if meta.KindInfoOf(kind).Need == meta.CRDOptional {
		return notInstalledError{err}
	}
	return err
}

// translate turns an error of client-go into one of package meta. ctx is the caller's.
func translate(ctx context.Context, at location, err error) error {
	var withStatus apierrors.APIStatus
	switch {
	case errors.As(err, &withStatus):
		return translateStatus(at, withStatus.Status())
	case errors.Is(ctx.Err(), context.Canceled):
		return fmt.Errorf("%s: %w", at, ctx.Err())
	case ctx.Err() != nil:
		return fmt.Errorf("%s: %w: %w: %w", at, meta.ErrUnavailable, errNoResponse, ctx.Err())
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s: %w: %w", at, meta.ErrUnavailable, errNoResponse)
	}
	return fmt.Errorf("%s: %w: %v", at, meta.ErrUnavailable, err)
}

// translateStatus has to read messages, because admission plug-ins choose their status codes
// freely and share 403 with RBAC.
func translateStatus(at location, status metav1.Status) error {
	says := func(parts ...string) bool {
		for _, part := range parts {
			if !strings.Contains(status.Message, part) {
				return false
			}
		}
		return true
	}
	wrap := func(cause error) error { return fmt.Errorf("%w: %s", cause, status.Message) }
	switch {
	case says(`admission webhook "`, "denied the request"), says("ValidatingAdmissionPolicy '", "denied request"):
		return &meta.DeniedError{Message: status.Message}
	case says("because it is being terminated"), says("custom resource definition is terminating"), says("status unknown for quota"):
		return wrap(meta.ErrUnavailable)
	}
	switch status.Code {
	case http.StatusUnauthorized:
		return fmt.Errorf("%w: the Kubernetes API server does not accept the credentials of kaas: %s", meta.ErrForbidden, status.Message)
	case http.StatusForbidden:
		if says(`User "`, " cannot ") {
			return markNotInstalled(at.kind, wrap(meta.ErrForbidden))
		}
		return &meta.DeniedError{Message: status.Message} // such as a ResourceQuota
	case http.StatusNotFound:
		// Only an answer that names the object says that it is gone.
		switch details := status.Details; {
		case details == nil || details.Name == "":
			return markNotInstalled(at.kind, fmt.Errorf(
				"%w: the Kubernetes API server does not serve %s; install the definitions with: kaas crds | kubectl apply -f -",
				meta.ErrUnavailable, Resource(at.kind).GroupResource()))
		case details.Name == at.name && details.Kind == plural(at.kind):
			return fmt.Errorf("%s: %w", at, meta.ErrNotFound)
		}
	case http.StatusConflict:
		if status.Reason == metav1.StatusReasonAlreadyExists {
			return fmt.Errorf("%s: %w", at, meta.ErrAlreadyExists)
		}
		return fmt.Errorf("%s: %w", at, meta.ErrConflict)
	case http.StatusBadRequest, http.StatusUnprocessableEntity, http.StatusRequestEntityTooLarge:
		return wrap(meta.ErrInvalid)
	case http.StatusInternalServerError:
		if says("etcdserver: request is too large") || says("trying to send message larger than max") {
			return fmt.Errorf("%w: %s is too large for Kubernetes: %s", meta.ErrInvalid, at, status.Message)
		}
	}
	return fmt.Errorf("%s: %w: %s", at, meta.ErrUnavailable, status.Message)
}
