package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"kaas/codec/extension"
	"kaas/internal/limits"
	"kaas/kube/filestore"
	"kaas/meta"
	"kaas/meta/config"
)

// With -o yaml, a command prints the resources that a kaas broker has. What has no resource, which on
// Apache Kafka is everything, is converted from the answers of the admin API. A command prints all of
// its manifests or none, because an apply with --prune deletes what a directory lacks.

// storedResources returns none if the broker is not a kaas that lists its resources.
func (s *Session) storedResources(ctx context.Context, kind meta.Kind) ([]meta.Object, error) {
	objects, err := s.Resources(ctx, kind)
	if errors.Is(err, extension.ErrUnknown) {
		return nil, nil
	}
	return objects, err
}

func kafkaNamesOf(objects []meta.Object) map[string]bool {
	names := make(map[string]bool, len(objects))
	for _, object := range objects {
		names[meta.ClaimedName(object)] = true
	}
	return names
}

// selection is a set of Kafka names. nil stands for all.
type selection map[string]bool

// selectionOf selects all if there are no names.
func selectionOf(names []string) selection {
	if len(names) == 0 {
		return nil
	}
	selected := selection{}
	for _, name := range names {
		selected[name] = true
	}
	return selected
}

func (s selection) has(name string) bool { return s == nil || s[name] }

func (s selection) of(objects []meta.Object) []meta.Object {
	return slices.DeleteFunc(objects, func(object meta.Object) bool { return !s.has(meta.ClaimedName(object)) })
}

// describesCopy reports whether an annotation is about one cluster's copy of a resource, such as its
// topic id or the set that created it, and not about what is wanted.
func describesCopy(annotation, _ string) bool {
	return strings.HasPrefix(annotation, "kaas.io/") || strings.HasPrefix(annotation, "kubectl.kubernetes.io/") ||
		annotation == config.ArgoCDTrackingID
}

// manifestOf leaves of a resource what its author would write.
func manifestOf(resource meta.Object) meta.Object {
	manifest := resource.Clone()
	meta.ClearStatus(manifest)
	switch o := manifest.(type) {
	case *meta.KafkaUser:
		adoptQuotaOverride(o)
	case *meta.KafkaTopic: // a manifest with these would undo a promotion, or make a new topic read-only
		maps.DeleteFunc(o.Spec.Config, func(key string, _ any) bool {
			return strings.HasPrefix(meta.DottedConfigKey(key), "mirror.")
		})
	}
	m := manifest.Meta()
	*m = meta.ObjectMeta{Name: m.Name, Labels: m.Labels, Annotations: m.Annotations}
	// The name has a namespace only if that is not the brokers' own.
	if namespace, name, found := strings.Cut(m.Name, "/"); found {
		m.Namespace, m.Name = namespace, name
	}
	maps.DeleteFunc(m.Annotations, describesCopy)
	return manifest
}

// printManifests begins each document with a separator, so that outputs can be joined in one file.
func (s *Session) printManifests(objects []meta.Object) error {
	slices.SortFunc(objects, func(a, b meta.Object) int {
		return cmp.Or(cmp.Compare(a.ResourceKind(), b.ResourceKind()), cmp.Compare(meta.ClaimedName(a), meta.ClaimedName(b)),
			cmp.Compare(a.Meta().Name, b.Meta().Name))
	})
	var out strings.Builder
	owners := map[string]string{}
	for _, object := range objects {
		item := string(object.ResourceKind()) + " " + object.Meta().Name
		if other, taken := owners[item]; taken {
			return fmt.Errorf("%s would stand for both %q and %q; give one of them a resource with another name",
				item, other, meta.ClaimedName(object))
		}
		owners[item] = meta.ClaimedName(object)
		if ready := meta.ReadyCondition(object); ready != nil && ready.Status == "False" {
			s.notice("%s is printed as it is written, but it is not Ready: %s", item, cmp.Or(ready.Message, ready.Reason))
		}
		text, err := filestore.EncodeReadable(manifestOf(object))
		if err != nil {
			return fmt.Errorf("%s: %w", item, err)
		}
		out.WriteString("---\n" + text)
	}
	if len(objects) == 0 {
		s.notice("there is no manifest to print")
		out.WriteString("# no manifests\n") // kaas apply takes an empty file for a failed write
	}
	if out.Len() > limits.ResourceFileBytes || len(objects) > limits.ResourceFileDocuments {
		s.notice("a file may have %d documents and %d bytes; split this output at the lines ---",
			limits.ResourceFileDocuments, limits.ResourceFileBytes)
	}
	_, err := io.WriteString(s.Out, out.String())
	return err
}
