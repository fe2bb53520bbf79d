package admin

import (
	"maps"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/admin/change"
	"kaas/meta"
)

// With admin.compatibility=kafka a user exists, as in Kafka, for as long as it has a credential, an
// ACL or a quota. This file creates and removes the KafkaUsers for that.

const (
	// createdByAnnotation marks the KafkaUsers that the broker may remove.
	createdByAnnotation = "kaas.io/created-by"
	createdByBroker     = "broker"
)

// newUser returns an empty user. nameTaken says that another principal has its usual resource name.
func newUser(name string, nameTaken bool) *meta.KafkaUser {
	user := &meta.KafkaUser{APIVersion: meta.APIVersion, Kind: meta.KindUser}
	user.Metadata = meta.ObjectMeta{Name: meta.UserResourceName(name), Annotations: map[string]string{createdByAnnotation: createdByBroker}}
	if nameTaken {
		user.Metadata.Name = change.FallbackUserResource(name)
	}
	if user.Metadata.Name != name {
		user.Spec.UserName = name
	}
	return user
}

// checkUserName refuses the names that a manifest cannot hold unchanged.
func checkUserName(name string) error {
	if name == "" || !utf8.ValidString(name) {
		return fail(kerr.InvalidRequest, "A user name must be valid UTF-8 and not empty.")
	}
	return nil
}

// removable reports whether the broker created the user and nothing is left in it. Any label or
// annotation of somebody else, such as that of kubectl apply, shows that the user was declared since.
func (a *Admin) removable(user *meta.KafkaUser) bool {
	spec := &user.Spec
	if len(spec.Authentication)+len(spec.Quotas)+len(spec.Template)+len(spec.Unresolved) > 0 || !withoutACLs(spec.Authorization) {
		return false
	}
	for key := range user.Metadata.Labels {
		if key != meta.ClusterLabel {
			return false
		}
	}
	own := map[string]string{createdByAnnotation: createdByBroker}
	if a.Config.AdminArgoCDEnabled {
		group, _, _ := strings.Cut(meta.APIVersion, "/")
		maps.Copy(own, a.Config.ArgoCDAnnotations(group, string(meta.KindUser), user.Metadata.Namespace, user.Metadata.Name))
	}
	for key, value := range user.Metadata.Annotations {
		if ours, ok := own[key]; !ok || value != ours {
			return false
		}
	}
	return user.Metadata.Annotations[createdByAnnotation] == createdByBroker
}

// withoutACLs compares text, because Raw is canonical and may hold thousands of entries.
func withoutACLs(authorization meta.Raw) bool {
	switch authorization {
	case "", `{}`, `{"type":"simple"}`, `{"acls":[]}`, `{"acls":[],"type":"simple"}`:
		return true
	}
	return false
}
