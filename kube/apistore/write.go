package apistore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"kaas/meta"
	"kaas/meta/config"
)

// kubernetesConflictRetries bounds the attempts of a write whose object keeps changing.
const kubernetesConflictRetries = 8

// send runs one request with a bounded wait, and returns the body of the response.
func send(ctx context.Context, at location, request *rest.Request) ([]byte, error) {
	bounded, cancel := context.WithTimeout(ctx, kubernetesRequestTimeout)
	defer cancel()
	result := request.Do(bounded)
	if err := result.Error(); err != nil {
		return nil, translate(ctx, at, err)
	}
	return result.Raw()
}

// do sends a request whose response is an object, and makes later lists wait for that version.
func (s *Store) do(ctx context.Context, at location, request *rest.Request) (*item, error) {
	body, err := send(ctx, at, request)
	if err != nil {
		return nil, err
	}
	found, err := s.scope.decode(at.kind, body)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", meta.ErrUnavailable, err)
	}
	if c := s.startedCache(at.kind); c != nil && found.ours {
		c.expectVersion(at.namespace, found.object.Meta().ResourceVersion)
	}
	return found, nil
}

// Create implements meta.ResourceStore. The result may have another name than the argument: see
// preferredName and fallbackName. An object with a namespace came from a store before, as one
// from the trash did, and keeps its name if that is free.
func (s *Store) Create(ctx context.Context, object meta.Object) (meta.Object, error) {
	object = s.scope.rehomed(object)
	given, err := s.scope.locate(object.ResourceKind(), object.Meta().Name)
	if err != nil {
		return nil, err
	}
	at := given
	if object.Meta().Namespace == "" {
		at.name = s.scope.preferredName(given)
	}
	created, unrelated, err := s.createAt(ctx, at, given.name, object)
	if unrelated {
		at.name = s.scope.fallbackName(given)
		created, unrelated, err = s.createAt(ctx, at, given.name, object)
	}
	if unrelated {
		return nil, fmt.Errorf("%w: %s belongs to another cluster or waits for a finalizer", meta.ErrUnavailable, at)
	}
	return created, err
}

// createAt reports unrelated if the name is taken by an object that does not stand for this one.
func (s *Store) createAt(ctx context.Context, at location, givenName string, object meta.Object) (_ meta.Object, unrelated bool, _ error) {
	object = s.forCreation(at, givenName, object)
	tree, err := writableTree(object)
	if err != nil {
		return nil, false, err
	}
	tree["apiVersion"], tree["kind"] = Resource(at.kind).GroupVersion().String(), at.kind
	tree["metadata"].(map[string]any)["name"] = at.name
	body, err := json.Marshal(tree)
	if err != nil {
		return nil, false, err
	}
	for attempt := 1; ; attempt++ {
		created, err := s.do(ctx, at, s.api.Post().AbsPath(at.collection().path()).Body(body))
		switch {
		case err == nil && !created.ours && !created.refused:
			return nil, false, &meta.DeniedError{Message: fmt.Sprintf("an admission policy changed the label %s of %s, so this cluster does not see it", meta.ClusterLabel, at)}
		case err == nil:
			return created.object, false, nil
		case !errors.Is(err, meta.ErrAlreadyExists) || at.kind == meta.KindSecret:
			return nil, false, err
		}
		holder, getErr := s.do(ctx, at, s.api.Get().AbsPath(at.path()))
		if getErr == nil && holder.refused && holder.object.KafkaName() == object.KafkaName() {
			return holder.object, false, nil // a restore is repeated, and no list has shown it this one
		}
		if getErr == nil {
			return nil, !holder.ours || at.name != givenName && holder.object.KafkaName() != object.KafkaName(), err
		}
		if !errors.Is(getErr, meta.ErrNotFound) {
			return nil, false, getErr
		}
		if attempt == kubernetesConflictRetries { // it is deleted and created all the time
			return nil, false, err
		}
	}
}

// forCreation returns a copy with the name, label and annotations that the object gets at that place.
func (s *Store) forCreation(at location, givenName string, object meta.Object) meta.Object {
	object = object.Clone()
	metadata := object.Meta()
	if metadata.Name = at.name; at.name != givenName {
		pinKafkaName(object, givenName)
	}
	if at.kind == meta.KindSecret {
		return object
	}
	s.scope.label(metadata)
	// An object that Argo CD tracked before it went to the trash goes back to its application.
	if tracked := metadata.Namespace != "" && metadata.Annotations[config.ArgoCDTrackingID] != ""; s.config.AdminArgoCDEnabled && !tracked {
		if metadata.Annotations == nil {
			metadata.Annotations = make(map[string]string)
		}
		maps.Copy(metadata.Annotations, s.config.ArgoCDAnnotations(Resource(at.kind).Group, string(at.kind), at.namespace, at.name))
	}
	return object
}

// label makes the object one of this cluster.
func (s scope) label(metadata *meta.ObjectMeta) {
	if s.cluster == "" {
		delete(metadata.Labels, meta.ClusterLabel)
		return
	}
	if metadata.Labels == nil {
		metadata.Labels = make(map[string]string)
	}
	metadata.Labels[meta.ClusterLabel] = s.cluster
}

// existing locates an object that should exist. One with an impossible name does not.
func (s *Store) existing(kind meta.Kind, name string) (location, error) {
	at, err := s.scope.locate(kind, name)
	if err != nil {
		return at, fmt.Errorf("%s %q: %w", kind, name, meta.ErrNotFound)
	}
	return at, nil
}

// withCurrent reads the object and calls write, which must send the resourceVersion of what it
// gets. That proves that the object still belongs to the cluster. Conflicts are retried.
func (s *Store) withCurrent(ctx context.Context, at location, write func(current meta.Object) error) error {
	for attempt := 1; ; attempt++ {
		current, err := s.get(ctx, at)
		if err != nil {
			return err
		}
		err = write(current)
		if errors.Is(err, errStale) {
			return fmt.Errorf("%s: %w", at, meta.ErrConflict)
		}
		if !errors.Is(err, meta.ErrConflict) || attempt == kubernetesConflictRetries {
			return err
		}
	}
}

// errStale ends withCurrent with a conflict that a retry cannot resolve.
var errStale = errors.New("the caller's precondition does not hold")

// Update implements meta.ResourceStore. It sends only what differs from the stored object, so
// fields that kaas does not know stay as they are, and so do their field managers.
func (s *Store) Update(ctx context.Context, object meta.Object) (updated meta.Object, err error) {
	at, err := s.existing(object.ResourceKind(), object.Meta().Name)
	if err != nil {
		return nil, err
	}
	if err := s.scope.rule.Check(object); err != nil {
		return nil, &meta.DeniedError{Message: fmt.Sprintf("%s is not changed: %v. Move it to namespace %s to give it more",
			at, err, s.scope.namespace)}
	}
	object = object.Clone()
	if at.kind != meta.KindSecret {
		s.scope.label(object.Meta())
	}
	err = s.withCurrent(ctx, at, func(current meta.Object) error {
		if version := object.Meta().ResourceVersion; version != "" && version != current.Meta().ResourceVersion {
			return errStale
		}
		patch, err := updatePatch(current, object)
		if updated = current; err == nil && patch != nil {
			updated, err = s.patch(ctx, at, types.MergePatchType, "", patch)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return updated, nil
}

// UpdateStatus implements meta.ResourceStore.
func (s *Store) UpdateStatus(ctx context.Context, object meta.Object) (updated meta.Object, err error) {
	at, err := s.existing(object.ResourceKind(), object.Meta().Name)
	if err != nil {
		return nil, err
	}
	if at.kind == meta.KindSecret {
		return nil, fmt.Errorf("%w: a Secret has no status", meta.ErrInvalid)
	}
	write := func(current meta.Object) error {
		patch, err := statusPatch(object, current.Meta().ResourceVersion)
		if err == nil {
			updated, err = s.patch(ctx, at, types.JSONPatchType, "status", patch)
		}
		return err
	}
	if object.Meta().ResourceVersion != "" {
		err = write(object)
	} else {
		err = s.withCurrent(ctx, at, write)
	}
	return updated, err
}

// Patch implements meta.ResourceStore.
func (s *Store) Patch(ctx context.Context, kind meta.Kind, name string, mergePatch []byte) (meta.Object, error) {
	at, err := s.existing(kind, name)
	if err != nil {
		return nil, err
	}
	var precondition struct {
		Metadata struct{ ResourceVersion string }
	}
	if err := json.Unmarshal(mergePatch, &precondition); err != nil {
		return nil, fmt.Errorf("%w: the patch of %s: %v", meta.ErrInvalid, at, err)
	}
	if precondition.Metadata.ResourceVersion == "" { // nothing shows that the object is ours
		if _, err := s.get(ctx, at); err != nil {
			return nil, err
		}
	}
	patched, err := s.patch(ctx, at, types.MergePatchType, "", mergePatch)
	if errors.Is(err, meta.ErrConflict) || errors.Is(err, meta.ErrNotFound) {
		// The caller may have the object from List. This read makes its next List wait for the change.
		if _, getErr := s.get(ctx, at); getErr != nil {
			return nil, getErr
		}
	}
	return patched, err
}

func (s *Store) patch(ctx context.Context, at location, patchType types.PatchType, subresource string, body []byte) (meta.Object, error) {
	patched, err := s.do(ctx, at, s.api.Patch(patchType).AbsPath(at.path(), subresource).Body(body))
	if err != nil {
		return nil, err
	}
	return patched.object, nil
}

// Delete implements meta.ResourceStore.
func (s *Store) Delete(ctx context.Context, kind meta.Kind, name, uid string) error {
	return s.deleteIf(ctx, kind, name, uid, "")
}

// DeleteUnchanged implements meta.ResourceStore.
func (s *Store) DeleteUnchanged(ctx context.Context, object meta.Object) error {
	metadata := object.Meta()
	return s.deleteIf(ctx, object.ResourceKind(), metadata.Name, metadata.UID, metadata.ResourceVersion)
}

// deleteIf deletes an object. An empty uid or version matches any.
func (s *Store) deleteIf(ctx context.Context, kind meta.Kind, name, uid, version string) error {
	at, err := s.existing(kind, name)
	if err != nil {
		return err
	}
	return s.withCurrent(ctx, at, func(current meta.Object) error {
		metadata := current.Meta()
		if uid != "" && uid != metadata.UID || version != "" && version != metadata.ResourceVersion {
			return errStale
		}
		body, err := json.Marshal(metav1.DeleteOptions{
			TypeMeta:      metav1.TypeMeta{APIVersion: "v1", Kind: "DeleteOptions"},
			Preconditions: &metav1.Preconditions{UID: new(types.UID(metadata.UID)), ResourceVersion: &metadata.ResourceVersion},
		})
		if err == nil {
			_, err = send(ctx, at, s.api.Delete().AbsPath(at.path()).Body(body))
		}
		if c := s.startedCache(kind); c != nil && (err == nil || errors.Is(err, meta.ErrNotFound)) {
			c.expectGone(metadata)
		}
		return err
	})
}

// UpdateWithStatus is refused, because the API server takes a status only through its subresource.
func (*Store) UpdateWithStatus(_ context.Context, object meta.Object) (meta.Object, error) {
	return nil, fmt.Errorf("%w: Kubernetes cannot replace spec and status in one write; remove %s %s first",
		meta.ErrForbidden, object.ResourceKind(), object.Meta().Name)
}

// SetTopicAdmitter ignores the admitter, because the API server drops the status of a new object.
func (*Store) SetTopicAdmitter(meta.TopicAdmitter) {}
