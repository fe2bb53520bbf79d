package apistore

import (
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"kaas/kube/prefixes"
	"kaas/meta"
)

// allNamespaces stands for every namespace, as in client-go.
const allNamespaces = ""

// plural returns "" for a kind that the store does not keep.
func plural(kind meta.Kind) string {
	if kind == meta.KindSecret {
		return "secrets"
	}
	return meta.KindInfoOf(kind).Plural
}

// Resource returns the API resource of a kind.
func Resource(kind meta.Kind) schema.GroupVersionResource {
	if kind == meta.KindSecret {
		return schema.GroupVersionResource{Version: meta.SecretAPIVersion, Resource: plural(kind)}
	}
	group, version, _ := strings.Cut(meta.APIVersion, "/")
	return schema.GroupVersionResource{Group: group, Version: version, Resource: plural(kind)}
}

// location is where an object is in Kubernetes. Without a name it is a collection.
type location struct {
	kind            meta.Kind
	namespace, name string
}

func (l location) String() string {
	switch {
	case l.name != "":
		return fmt.Sprintf("%s %s/%s", l.kind, l.namespace, l.name)
	case l.namespace == allNamespaces:
		return plural(l.kind) + " in all namespaces"
	}
	return plural(l.kind) + " in namespace " + l.namespace
}

func (l location) path() string {
	resource := Resource(l.kind)
	prefix := path.Join("/apis", resource.Group, resource.Version)
	if resource.Group == "" {
		prefix = path.Join("/api", resource.Version)
	}
	if l.namespace != allNamespaces {
		prefix = path.Join(prefix, "namespaces", l.namespace)
	}
	return path.Join(prefix, resource.Resource, l.name)
}

func (l location) collection() location { return location{kind: l.kind, namespace: l.namespace} }

// scope says which objects belong to a cluster, and what they are called in the store.
type scope struct {
	cluster   string   // "" takes the objects without meta.ClusterLabel
	namespace string   // the cluster's own
	others    []string // kubernetes.watch.namespaces
	rule      *prefixes.Rule
	// onlyRefused takes the objects that rule refuses, in place of all others.
	onlyRefused bool
}

// namespacesOf returns the namespaces to watch.
func (s scope) namespacesOf(kind meta.Kind) []string {
	if meta.KindInfoOf(kind).Scope != meta.WatchedNamespaces {
		return []string{s.namespace}
	}
	if slices.Contains(s.others, "*") {
		return []string{allNamespaces}
	}
	return slices.Compact(slices.Sorted(slices.Values(append([]string{s.namespace}, s.others...))))
}

func (s scope) selector(kind meta.Kind) string {
	switch {
	case kind == meta.KindSecret:
		return ""
	case s.cluster == "":
		return "!" + meta.ClusterLabel
	}
	return meta.ClusterLabel + "=" + s.cluster
}

// selects does what the API server does with selector.
func (s scope) selects(kind meta.Kind, labels map[string]string) bool {
	value, labelled := labels[meta.ClusterLabel]
	return kind == meta.KindSecret || labelled == (s.cluster != "") && value == s.cluster
}

func (s scope) storeName(namespace, name string) string {
	if namespace == s.namespace {
		return name
	}
	return namespace + "/" + name
}

func (s scope) split(storeName string) (namespace, name string) {
	if namespace, name, found := strings.Cut(storeName, "/"); found {
		return namespace, name
	}
	return s.namespace, storeName
}

// locate checks a name of the store, which may come from a client and becomes part of a URL.
func (s scope) locate(kind meta.Kind, storeName string) (location, error) {
	namespace, name := s.split(storeName)
	if plural(kind) == "" || !meta.IsResourceName(name) || !meta.IsResourceName(namespace) {
		return location{}, fmt.Errorf("%w: %q is not the name of a %s", meta.ErrInvalid, storeName, kind)
	}
	if watched := s.namespacesOf(kind); watched[0] != allNamespaces && !slices.Contains(watched, namespace) {
		return location{}, fmt.Errorf("%w: the cluster takes no %s from namespace %s; see kubernetes.watch.namespaces", meta.ErrInvalid, kind, namespace)
	}
	return location{kind, namespace, name}, nil
}

// preferredName is the name for a new resource. A named cluster puts its name in front, so that
// the clusters of a namespace can have the same topics.
func (s scope) preferredName(at location) string {
	if s.cluster == "" || at.kind == meta.KindSecret {
		return at.name
	}
	if name := s.cluster + "." + at.name; meta.IsResourceName(name) {
		return name
	}
	return s.fallbackName(at)
}

// fallbackName is used when the preferred name is too long or taken by an unrelated object. It is
// deterministic, so that a second creation fails with meta.ErrAlreadyExists.
func (s scope) fallbackName(at location) string {
	const longestStem = 200
	sum := sha256.Sum256([]byte(s.cluster + "/" + at.name))
	return fmt.Sprintf("%s-%x", strings.TrimRight(at.name[:min(len(at.name), longestStem)], ".-"), sum[:8])
}

// pinKafkaName makes the object's name in Kafka independent of metadata.name.
func pinKafkaName(object meta.Object, name string) {
	field := meta.PartsOf(object).KafkaName
	if field == nil || *field != "" {
		return
	}
	if user, ok := object.(*meta.KafkaUser); ok { // that of a certificate begins with CN=
		named := meta.KafkaUser{Metadata: meta.ObjectMeta{Name: name}, Spec: user.Spec}
		name = named.KafkaName()
	}
	*field = name
}
