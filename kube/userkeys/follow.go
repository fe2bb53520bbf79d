package userkeys

import (
	"context"
	"math"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/tools/cache"
)

// secretWatchBackoffMax is the longest wait before a failed watch of Secrets is tried again.
const secretWatchBackoffMax = 4 * time.Second

func (a apiServer) watchSecret(ctx context.Context, name objectName, seen func(*secret)) {
	secrets := a.Client.Dynamic.Resource(secretResource).Namespace(name.namespace)
	// RBAC applies resourceNames to a list or watch only if it selects by name.
	selector := fields.OneTermEqualSelector("metadata.name", name.name).String()
	source := &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
			options.FieldSelector = selector
			return secrets.List(ctx, options)
		},
		WatchFuncWithContext: func(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
			options.FieldSelector = selector
			return secrets.Watch(ctx, options)
		},
	}
	runReflector(ctx, "Secret "+name.name, source, &unstructured.Unstructured{}, secretSink(seen))
}

// watchVersions asks for metadata only, so the data of other programs' Secrets is never received.
func (a apiServer) watchVersions(ctx context.Context, namespace string, sink versionSink) {
	client, err := metadata.NewForConfigAndClient(a.Client.Config, a.Client.HTTP)
	if err != nil {
		a.Logger.Error("cannot watch Secrets; edits of passwords are not noticed", "error", err)
		return
	}
	secrets := client.Resource(secretResource).Namespace(namespace)
	source := &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, _ metav1.ListOptions) (runtime.Object, error) {
			return listVersions(ctx, secrets)
		},
		WatchFuncWithContext: secrets.Watch,
	}
	runReflector(ctx, "Secrets", source, &metav1.PartialObjectMetadata{}, sink)
}

// secretListPage is the number of Secrets in one response. kubectl copies a whole Secret into an
// annotation, so the metadata of each can have 256 KiB.
const secretListPage = 100

// listVersions reads pages of the latest state. A reflector's own list would come in one piece
// from the API server's cache.
func listVersions(ctx context.Context, secrets metadata.ResourceInterface) (runtime.Object, error) {
	all := &metav1.PartialObjectMetadataList{}
	for {
		page, err := secrets.List(ctx, metav1.ListOptions{Limit: secretListPage, Continue: all.Continue})
		if err != nil {
			return nil, err
		}
		for i := range page.Items {
			all.Items = append(all.Items, *onlyVersion(&page.Items[i]))
		}
		all.ListMeta = page.ListMeta
		if all.Continue == "" {
			return all, nil
		}
	}
}

func onlyVersion(m *metav1.PartialObjectMetadata) *metav1.PartialObjectMetadata {
	return &metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{
		Namespace: m.Namespace, Name: m.Name, ResourceVersion: m.ResourceVersion,
	}}
}

// runReflector retries sooner than client-go's default of up to a minute, during which a revoked
// password would still be accepted.
func runReflector(ctx context.Context, what string, source cache.ListerWatcher, example runtime.Object, sink cache.ReflectorStore) {
	backoff := wait.Backoff{Duration: 250 * time.Millisecond, Factor: 2, Jitter: 0.25, Steps: math.MaxInt32, Cap: secretWatchBackoffMax}
	options := cache.ReflectorOptions{Name: what, TypeDescription: what, Backoff: &backoff}
	cache.NewReflectorWithOptions(source, example, sink, options).RunWithContext(ctx)
}

// secretSink is a cache.ReflectorStore that passes Secrets on and stores none.
type secretSink func(*secret)

func (seen secretSink) Add(object any) error {
	s, err := toSecret(object.(*unstructured.Unstructured))
	if err == nil {
		seen(s)
	}
	return err
}

func (seen secretSink) Update(object any) error { return seen.Add(object) }
func (secretSink) Delete(any) error             { return nil }
func (secretSink) Resync() error                { return nil }

func (seen secretSink) Replace(objects []any, _ string) error {
	for _, object := range objects {
		if err := seen.Add(object); err != nil {
			return err
		}
	}
	return nil
}

// versionSink is a cache.ReflectorStore that passes names and resource versions on and stores none.
type versionSink struct {
	// listed gets all Secrets, at the start and after a gap in the watch.
	listed func(versions map[objectName]string)
	// changed gets the version "" for a deleted Secret.
	changed func(name objectName, version string)
}

var _ cache.TransformingStore = versionSink{}

// Transformer applies to a list that is streamed, which the reflector collects before Replace.
func (versionSink) Transformer() cache.TransformFunc {
	return func(object any) (any, error) {
		return onlyVersion(object.(*metav1.PartialObjectMetadata)), nil
	}
}

func nameAndVersion(object any) (objectName, string) {
	m := object.(*metav1.PartialObjectMetadata)
	return objectName{m.Namespace, m.Name}, m.ResourceVersion
}

func (v versionSink) Add(object any) error {
	v.changed(nameAndVersion(object))
	return nil
}

func (v versionSink) Update(object any) error { return v.Add(object) }
func (versionSink) Resync() error             { return nil }

func (v versionSink) Delete(object any) error {
	name, _ := nameAndVersion(object)
	v.changed(name, "")
	return nil
}

func (v versionSink) Replace(objects []any, _ string) error {
	versions := make(map[objectName]string, len(objects))
	for _, object := range objects {
		name, version := nameAndVersion(object)
		versions[name] = version
	}
	v.listed(versions)
	return nil
}
