package userkeys

import (
	"context"
	"encoding/json"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"kaas/internal/limits"
	"kaas/meta"
)

var (
	secretResource = schema.GroupVersionResource{Version: "v1", Resource: "secrets"}
	userResource   = schema.FromAPIVersionAndKind(meta.APIVersion, string(meta.KindUser)).GroupVersion().WithResource("kafkausers")
)

// secret is the part of a v1 Secret that this package uses. Importing k8s.io/api/core would cost
// every start of the program.
type secret struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Type              string            `json:"type,omitempty"`
	Data              map[string][]byte `json:"data,omitempty"`
}

type objectName struct{ namespace, name string }

// api is what this package asks of Kubernetes. Errors are those of client-go.
type api interface {
	// getSecret returns nil if there is no such Secret.
	getSecret(ctx context.Context, name objectName) (*secret, error)
	// putSecret updates a Secret that has a resource version, and creates any other.
	putSecret(ctx context.Context, s *secret) (*secret, error)
	// setSecretKey changes one key of a Secret that still has the version of s, and returns the new version.
	setSecretKey(ctx context.Context, s *secret, key string, value []byte) (version string, err error)
	// userVersion reads a KafkaUser from the API server itself, not from a cache.
	userVersion(ctx context.Context, name objectName) (uid string, generation int64, err error)
	// watchSecret reports each version of one Secret until ctx ends. It does not report deletions.
	watchSecret(ctx context.Context, name objectName, seen func(*secret))
	// watchVersions reports the resource versions of all Secrets until ctx ends. An empty namespace
	// means all namespaces.
	watchVersions(ctx context.Context, namespace string, sink versionSink)
}

// apiServer implements api.
type apiServer struct{ Options }

func (a apiServer) getSecret(ctx context.Context, name objectName) (*secret, error) {
	ctx, cancel := context.WithTimeout(ctx, limits.SecretRequestTimeout)
	defer cancel()
	object, err := a.Client.Dynamic.Resource(secretResource).Namespace(name.namespace).Get(ctx, name.name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return toSecret(object)
}

func (a apiServer) putSecret(ctx context.Context, s *secret) (*secret, error) {
	ctx, cancel := context.WithTimeout(ctx, limits.SecretRequestTimeout)
	defer cancel()
	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(s)
	if err != nil {
		return nil, err
	}
	object := &unstructured.Unstructured{Object: content}
	object.SetGroupVersionKind(secretResource.GroupVersion().WithKind("Secret"))
	secrets := a.Client.Dynamic.Resource(secretResource).Namespace(s.Namespace)
	if s.ResourceVersion == "" {
		object, err = secrets.Create(ctx, object, metav1.CreateOptions{})
	} else {
		object, err = secrets.Update(ctx, object, metav1.UpdateOptions{})
	}
	if err != nil {
		return nil, err
	}
	return toSecret(object)
}

func (a apiServer) setSecretKey(ctx context.Context, s *secret, key string, value []byte) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, limits.SecretRequestTimeout)
	defer cancel()
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]string{"resourceVersion": s.ResourceVersion},
		"data":     map[string][]byte{key: value},
	})
	if err != nil {
		return "", err
	}
	secrets := a.Client.Dynamic.Resource(secretResource).Namespace(s.Namespace)
	object, err := secrets.Patch(ctx, s.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	if err != nil {
		return "", err
	}
	return object.GetResourceVersion(), nil
}

func (a apiServer) userVersion(ctx context.Context, name objectName) (string, int64, error) {
	ctx, cancel := context.WithTimeout(ctx, limits.SecretRequestTimeout)
	defer cancel()
	object, err := a.Client.Dynamic.Resource(userResource).Namespace(name.namespace).Get(ctx, name.name, metav1.GetOptions{})
	if err != nil {
		return "", 0, err
	}
	return string(object.GetUID()), object.GetGeneration(), nil
}

func toSecret(object *unstructured.Unstructured) (*secret, error) {
	s := &secret{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, s); err != nil {
		return nil, err
	}
	return s, nil
}
