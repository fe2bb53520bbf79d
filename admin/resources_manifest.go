package admin

import (
	"encoding/json"
	"path"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/admin/resourceapi"
	"kaas/meta"
)

// This file reads the manifest of a change.

// readManifest returns the object of a change with only what a manifest may say.
func (a *Admin) readManifest(c *resourceapi.Change) (meta.Object, *failure) {
	object := meta.NewObject(c.Kind)
	var head struct {
		APIVersion string    `json:"apiVersion"`
		Kind       meta.Kind `json:"kind"`
	}
	if err := json.Unmarshal(c.Object, &head); err != nil || head.Kind != c.Kind {
		return nil, fail(kerr.InvalidRequest, "the change needs a manifest of the kind %s", c.Kind)
	}
	if refusal := decodeStrictly(c.Object, object); refusal != nil {
		return nil, refusal
	}
	given, parts := object.Meta(), meta.PartsOf(object)
	_, overridesQuotas := given.Annotations[meta.QuotaOverrideAnnotation]
	switch version := head.APIVersion; {
	case c.Kind == meta.KindSecret && version != meta.SecretAPIVersion,
		c.Kind != meta.KindSecret && version != meta.APIVersion && !meta.IsStrimziAPIVersion(version):
		return nil, fail(kerr.InvalidRequest, "a %s has no apiVersion %.100q", c.Kind, version)
	case given.Name != c.Name && given.Name != path.Base(c.Name):
		return nil, fail(kerr.InvalidRequest, "metadata.name is %.300q, but the change is for %s", given.Name, c.Name)
	case parts.Unresolved != nil && len(*parts.Unresolved) > 0:
		return nil, fail(kerr.InvalidRequest, "correct the manifest: %s", strings.Join(*parts.Unresolved, ", "))
	case overridesQuotas:
		return nil, fail(kerr.InvalidRequest, "remove the annotation %s, and put the quotas in spec.quotas", meta.QuotaOverrideAnnotation)
	}
	if problems := meta.PausedBy(c.Kind, given.Annotations); len(problems) > 0 {
		return nil, fail(kerr.InvalidRequest, "%s", problems[0])
	}
	meta.ClearStatus(object)
	*given = meta.ObjectMeta{Name: path.Base(c.Name), Labels: given.Labels, Annotations: given.Annotations}
	// With a namespace, the store of a cluster does not put the cluster's name in front.
	given.Namespace = a.Backend.Namespace()
	if namespace, _, elsewhere := strings.Cut(c.Name, "/"); elsewhere {
		if parts.KafkaName != nil {
			*parts.KafkaName = object.KafkaName()
		}
		given.Name, given.Namespace = c.Name, namespace
	}
	if parts.APIVersion != nil {
		*parts.APIVersion = meta.APIVersion
	}
	return object, nil
}

// checkResourceName takes NAMESPACE/NAME in a cluster, as its store does.
func (a *Admin) checkResourceName(name string) *failure {
	namespace, rest, elsewhere := strings.Cut(name, "/")
	if meta.IsResourceName(name) ||
		elsewhere && a.Backend.InKubernetes() && namespace != a.Backend.Namespace() && meta.IsResourceName(namespace) && meta.IsResourceName(rest) {
		return nil
	}
	return fail(kerr.InvalidRequest, "metadata.name %.300q is not valid: use lower-case letters, digits, '-' and '.'", name)
}
