package apistore

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"kaas/meta"
)

// lastAppliedAnnotation is kubectl's copy of the whole manifest. It is dropped to save memory.
// Update leaves it alone, because it sends only differences between decoded objects.
const lastAppliedAnnotation = "kubectl.kubernetes.io/last-applied-configuration"

// item is one object from the API server, in the form that a reflector passes on.
type item struct {
	object meta.Object
	// ours is false for an object of another cluster, and for one that waits for a finalizer.
	ours bool
	// refused is set for an object that would be ours but for kubernetes.namespace.prefixes.
	refused bool
	// size is the length of the JSON, as an estimate of memory.
	size int
	// problems name the fields that could not be decoded.
	problems []string
	// badStatus is true if one of these fields is in status.
	badStatus bool
}

func (i *item) GetObjectKind() schema.ObjectKind { return schema.EmptyObjectKind }

// DeepCopyObject shares the object, which does not change once it is in an item.
func (i *item) DeepCopyObject() runtime.Object { return new(*i) }

// GetObjectMeta has what a reflector reads.
func (i *item) GetObjectMeta() metav1.Object {
	return &metav1.ObjectMeta{Name: i.object.Meta().Name, ResourceVersion: i.object.Meta().ResourceVersion}
}

type itemList struct {
	metav1.TypeMeta
	metav1.ListMeta
	Items []runtime.Object
}

func (l *itemList) DeepCopyObject() runtime.Object {
	return &itemList{l.TypeMeta, *l.ListMeta.DeepCopy(), slices.Clone(l.Items)}
}

// newObject returns an empty object, and its spec.unresolved if it has one.
func newObject(kind meta.Kind) (meta.Object, *[]string) {
	object := meta.NewObject(kind)
	if unresolved := meta.PartsOf(object).Unresolved; unresolved != nil {
		return object, unresolved
	}
	return object, new([]string)
}

// decode fails only if the text is not a Kubernetes object. A field of the wrong type, which a
// different version of the CRD may let through, is left out and named in spec.unresolved. The
// reconcilers then refuse the spec and keep what is in effect.
func (s scope) decode(kind meta.Kind, text []byte) (*item, error) {
	var head struct {
		Metadata struct {
			meta.ObjectMeta
			DeletionTimestamp string `json:"deletionTimestamp"`
		} `json:"metadata"`
	}
	if err := json.Unmarshal(text, &head); err != nil {
		return nil, fmt.Errorf("cannot decode a %s: %w", kind, err)
	}
	metadata := head.Metadata.ObjectMeta
	if metadata.ResourceVersion == "" {
		return nil, fmt.Errorf("cannot decode a %s: it has no resourceVersion", kind)
	}
	object, unresolved := newObject(kind)
	decoded := &item{object: object, size: len(text), ours: head.Metadata.DeletionTimestamp == "" && s.selects(kind, metadata.Labels)}
	if unmarshal(text, object) != nil {
		decoded.object, unresolved = newObject(kind)
		if err := decoded.decodeByField(text, unresolved); err != nil {
			return nil, fmt.Errorf("cannot decode %s %s: %w", kind, metadata.Name, err)
		}
	}
	*unresolved = append(*unresolved, meta.PausedBy(kind, metadata.Annotations)...)
	if delete(metadata.Annotations, lastAppliedAnnotation); len(metadata.Annotations) == 0 {
		metadata.Annotations = nil
	}
	if metadata.Namespace != s.namespace {
		pinKafkaName(decoded.object, metadata.Name)
		metadata.Name = s.storeName(metadata.Namespace, metadata.Name)
	}
	*decoded.object.Meta() = metadata
	decoded.refused = decoded.ours && s.rule.Confine(decoded.object) != nil
	decoded.ours = decoded.ours && decoded.refused == s.onlyRefused
	return decoded, nil
}

// decodeByField fills the empty i.object with the fields of spec and status that can be decoded.
func (i *item) decodeByField(text []byte, unresolved *[]string) error {
	var sections map[string]json.RawMessage
	if err := json.Unmarshal(text, &sections); err != nil {
		return err
	}
	for _, section := range []string{"spec", "status"} {
		before := len(i.problems)
		var fields map[string]json.RawMessage
		if raw := sections[section]; raw != nil && json.Unmarshal(raw, &fields) != nil {
			i.problems = append(i.problems, section+" is not a mapping")
		}
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			one, err := json.Marshal(map[string]any{section: map[string]any{name: fields[name]}})
			if err != nil {
				return err
			}
			trial, _ := newObject(i.object.ResourceKind()) // a failed decoding may leave a zero behind a pointer
			if err = unmarshal(one, trial); err == nil {
				err = unmarshal(one, i.object)
			}
			if err != nil {
				i.problems = append(i.problems, fmt.Sprintf("%s.%s cannot be read: %v", section, name, err))
			}
		}
		if section == "spec" {
			*unresolved = slices.Clone(i.problems)
		} else {
			i.badStatus = len(i.problems) > before
		}
	}
	return nil
}

// unmarshal keeps numbers as text, because a float64 cannot hold every retention.ms.
func unmarshal(text []byte, into any) error {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return decoder.Decode(into)
}
